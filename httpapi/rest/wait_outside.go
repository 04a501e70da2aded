package rest

import "net/http"

// WaitOutside runs a call to a service outside the cluster, which may be slow. The request's
// admission slot serves others meanwhile, so the caller must limit how many such calls wait. What
// the request reads afterwards is a new view.
func WaitOutside(r *http.Request, call func() error) error {
	x := exchangeOf(r)
	x.view = nil
	if x.slot == nil {
		return call()
	}
	x.slot.Aside()
	if err := call(); err != nil {
		return err
	}
	return x.reacquireSlot(r.Context())
}
