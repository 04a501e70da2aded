package network

import (
	"net/http"
	"strconv"
	"strings"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/network/trace"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/usertext"
)

// tracePacket says how a packet from a server travels. It is Kilonova's own extension.
func (s *server) tracePacket(r *http.Request) (any, error) {
	v, c, err := s.reader(r)
	if err != nil {
		return nil, err
	}
	id := chi.URLParam(r, "id")
	in, ok := v.Instance(cluster.InstanceID(id))
	if !ok || in.Deleted || !c.Sees(in.Project) {
		return nil, missing("Server", id)
	}
	request, err := readTraceQuery(r)
	if err != nil {
		return nil, err
	}
	if id := r.URL.Query().Get("target"); id != "" {
		if request.Target = traceTarget(v, c, id); request.Target == nil {
			return nil, missing("Port", id)
		}
	}
	request.From, request.Admin, request.Project = in, c.Admin(), in.Project
	return map[string]any{"trace": trace.Follow(v, request)}, nil
}

// traceTarget finds a port that the caller sees by its ID, or by that of its floating IP.
func traceTarget(v *cluster.View, c *rest.Caller, id string) *cluster.Port {
	if f, ok := v.FloatingIP(cluster.FloatingIPID(id)); ok && c.Sees(f.Project) {
		port, _ := v.Port(f.Port)
		return port
	}
	if port, ok := v.Port(cluster.PortID(id)); ok && c.Sees(port.Project) {
		return port
	}
	return nil
}

func readTraceQuery(r *http.Request) (request trace.Request, err error) {
	query := r.URL.Query()
	request.To, err = usertext.Addr(query.Get("address"))
	if err != nil || request.To.IsUnspecified() || request.To.IsMulticast() {
		return request, invalid("address '%.80s' is not a unicast IP address", query.Get("address"))
	}
	request.To = request.To.Unmap()
	switch protocol := strings.ToLower(query.Get("protocol")); {
	case protocol == "icmp" && query.Has("port"):
		return request, invalid("protocol icmp has no port")
	case protocol == "icmp", protocol == "" && !query.Has("port"):
		request.Protocol = trace.ICMP
		return request, nil
	case protocol == "tcp", protocol == "":
		request.Protocol = trace.TCP
	case protocol == "udp":
		request.Protocol = trace.UDP
	default:
		return request, invalid("protocol '%.40s' is not tcp, udp or icmp", protocol)
	}
	port, err := strconv.ParseUint(query.Get("port"), 10, 16)
	if err != nil || port == 0 {
		return request, invalid("port '%.40s' is not a number from 1 to 65535", query.Get("port"))
	}
	request.Port = int(port)
	return request, nil
}
