package osapi

// BalancerProviders are the names that a load balancer's provider can have, and the first is Kilonova's
// own. Clients send Octavia's names by default, and all of them mean the same here. "ovn" is not among
// them: its clients expect members to see the client's address, and would restrict nobody.
var BalancerProviders = []string{"kilonova", "amphora", "amphorav2", "haproxy", "octavia"}
