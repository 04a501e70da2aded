package rest

import (
	"net/http"

	"github.com/kilonova/kilonova/httpapi/rest/admission"
)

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

// TakeTurn runs one step of a request that only computes. A node runs one such step at a time, and
// projects take turns. The request's own admission slot serves others meanwhile.
func TakeTurn(r *http.Request, step func() error) error {
	x := exchangeOf(r)
	if x.slot == nil {
		return step()
	}
	x.slot.Aside()
	turn, err := x.admission.control.Enter(r.Context(), admission.CPU, x.admission.client(r))
	if err != nil {
		x.shed = true
		return rejection(err)
	}
	func() {
		defer turn.Leave()
		err = step()
	}()
	if err != nil {
		return err
	}
	return x.reacquireSlot(r.Context())
}

// AdmitList lets a request build a list with a number of items. A node builds and encodes only one list
// of more than MaxPage at a time, in the turns of TakeTurn. The request must wait for nothing afterwards.
func AdmitList(r *http.Request, items int) error {
	if items <= MaxPage {
		return nil
	}
	return Readmit(r, admission.CPU)
}

// StepAside lets the request's admission slot serve others for the rest of the request. Its body no
// longer counts against its client, so the caller must limit how many such requests run.
func StepAside(r *http.Request) {
	if x := exchangeOf(r); x.slot != nil {
		x.slot.Aside()
		x.dropBody()
	}
}
