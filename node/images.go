package node

import "github.com/kilonova/kilonova/node/images"

func (n *node) openImages(h *host) {
	h.images = images.NewStore(images.Config{
		Node: n.id.Node, Chunks: h.store, Peers: n.transport.bulk, View: n.state.Local, Log: n.cfg.Log,
	})
	h.imageReplicator = images.NewReplicator(images.ReplicatorConfig{
		Node: n.id.Node, Cluster: n.state, Pull: n.transport.client.Pull, Reachable: n.state.answers,
		Hints: n.members.hints, Log: n.cfg.Log,
	})
	h.publisher = images.NewPublisher(h.images, h.imageReplicator)
}
