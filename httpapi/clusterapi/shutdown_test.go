package clusterapi_test

// idleHost has no guests to shut down.
type idleHost struct{}

func (idleHost) ShutDownHost() string { return "" }

func (e *exchanges) exchangeShutdown() {
	e.do("POST /shutdown", `{"shutdown":{"power_off":true,"force":true}}`)
	for _, request := range []string{"GET /shutdown", "POST /host-shutdown", "POST /start"} {
		e.do(request, "")
	}
}
