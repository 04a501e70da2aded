package httpapi_test

import "fmt"

// furnishLoadBalancer gives the project a load balancer with one of each part.
func (e *estate) furnishLoadBalancer() {
	const at = "/load-balancer/v2/lbaas"
	create := func(path, format, parent string) []string {
		return []string{e.mine(at+path, fmt.Sprintf(format, parent))}
	}
	id := create("/loadbalancers", `{"loadbalancer":{"vip_subnet_id":%q}}`, e.things["/network/subnets/{id}"][0])
	pool := create("/pools", `{"pool":{"loadbalancer_id":%q,"protocol":"TCP","lb_algorithm":"ROUND_ROBIN"}}`, id[0])
	create("/pools/"+pool[0]+"/members", `{"member":{"address":%q,"protocol_port":80}}`, "10.1.0.99")
	for kind, ids := range map[string][]string{
		"/lbaas/loadbalancers/{id}": id, "/lbaas/pools/{id}": pool, "/lbaas/pools/{pool}": pool,
		"/lbaas/listeners/{id}": create("/listeners", `{"listener":{"loadbalancer_id":%q,"protocol":"TCP","protocol_port":80}}`, id[0]),
		"/lbaas/healthmonitors/{id}": create("/healthmonitors",
			`{"healthmonitor":{"pool_id":%q,"type":"TCP","delay":1,"timeout":1,"max_retries":1}}`, pool[0]),
		"/lbaas/quotas/{project}": {string(e.Projs["demo"])}, "/quotas/{project}": {string(e.Projs["demo"])},
	} {
		e.things["/load-balancer"+kind] = ids
	}
}
