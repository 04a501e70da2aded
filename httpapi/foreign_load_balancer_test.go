package httpapi_test

import (
	"fmt"
	"net/http"
	"regexp"
)

// furnishLoadBalancer gives the project a load balancer with one of each part.
func (e *estate) furnishLoadBalancer() {
	const at = "/load-balancer/v2/lbaas"
	create := func(path, format, parent string) []string {
		return []string{e.mine(at+path, fmt.Sprintf(format, parent))}
	}
	id := create("/loadbalancers", `{"loadbalancer":{"vip_subnet_id":%q}}`, e.things["/network/subnets/{id}"][0])
	pool := create("/pools", `{"pool":{"loadbalancer_id":%q,"protocol":"TCP","lb_algorithm":"ROUND_ROBIN"}}`, id[0])
	create("/pools/"+pool[0]+"/members", `{"member":{"address":%q,"protocol_port":80}}`, "10.1.0.99")
	web := create("/listeners", `{"listener":{"loadbalancer_id":%q,"protocol":"HTTP","protocol_port":8080}}`, id[0])
	policy := create("/l7policies", `{"l7policy":{"listener_id":%q,"action":"REJECT"}}`, web[0])
	for kind, ids := range map[string][]string{
		"/lbaas/loadbalancers/{id}": id, "/lbaas/pools/{id}": pool, "/lbaas/pools/{pool}": pool,
		"/lbaas/listeners/{id}": create("/listeners", `{"listener":{"loadbalancer_id":%q,"protocol":"TCP","protocol_port":80}}`, id[0]),
		"/lbaas/healthmonitors/{id}": create("/healthmonitors",
			`{"healthmonitor":{"pool_id":%q,"type":"TCP","delay":1,"timeout":1,"max_retries":1}}`, pool[0]),
		"/lbaas/l7policies/{id}": policy, "/lbaas/l7policies/{policy}": policy,
		"/lbaas/quotas/{project}": {string(e.Projs["demo"])}, "/quotas/{project}": {string(e.Projs["demo"])},
	} {
		e.things["/load-balancer"+kind] = ids
	}
}

// furnishSecrets gives the project a secret and a container.
func (e *estate) furnishSecrets() {
	for kind, body := range map[string]string{"secrets": `{"payload":"x","payload_content_type":"text/plain"}`, "containers": `{"type":"generic"}`} {
		_, answer := e.send("demo", http.MethodPost, "/key-manager/v1/"+kind, body, "")
		e.things["/key-manager/"+kind+"/{id}"] = regexp.MustCompile(`[0-9a-f-]{36}`).FindStringSubmatch(answer)
	}
}
