package clusterapi_test

import "github.com/kilonova/kilonova/cluster"

func (e *exchanges) exchangeServerAccess() {
	const id = "7d1f0c52-5a0e-4b55-9a57-0d0c5d1f6a0f"
	const server = " /instances/" + id
	e.instance(id, e.Node.ID, &cluster.Explanation{Node: e.Node.ID})
	e.reportRunning(id)
	e.do("POST"+server+"/operators", `{"operator":{"user":"other"}}`)
	e.do("GET"+server+"/operators", "")
	e.do("DELETE"+server+"/operators/"+string(e.Users["other"]), "")
	e.do("GET"+server+"/transfer?project=other", "")
	e.do("POST"+server+"/transfer", `{"transfer":{"project":"other"}}`)
}
