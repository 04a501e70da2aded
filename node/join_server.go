package node

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/hostnet/ipsec"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/node/pki"
)

// joinServer admits machines that have a join token. Any node can serve it: the token is used up in
// the replicated state, so two nodes cannot admit two machines with one use.
type joinServer struct {
	backend rest.Backend
	pause   *joinLimiter
}

// Enrol implements peer.Enroller. Everything is checked against a view that holds all that was acknowledged before anything
// is signed or logged, so guessing costs the cluster nothing but the look; Apply checks once more.
func (a *joinServer) Enrol(ctx context.Context, r peer.JoinRequest) (peer.JoinResponse, error) {
	var none peer.JoinResponse
	if err := a.pause.wait(ctx); err != nil {
		return none, err
	}
	view, err := a.backend.Read(ctx)
	if err != nil {
		return none, err
	}
	if err := checkToken(view, r, time.Now()); err != nil {
		return none, err
	}
	key, err := pki.KeyOf(r.PeerCSR)
	if err != nil {
		return none, cluster.Errorf(cluster.Invalid, "%v", err)
	}
	r.Node = applicant(r, key)
	if token, ok := view.JoinToken(r.Token); ok {
		r.Node.Zone = cmp.Or(r.Node.Zone, token.Zone, DefaultZone)
	}
	if err := checkApplicant(view, r); err != nil {
		return none, err
	}
	certs, err := a.sign(view, r)
	if err != nil {
		return none, err
	}
	if isBackWith(view, r) {
		return a.welcome(r, certs)
	}
	op := &cluster.EnrolNode{Token: r.Token, Secret: sha256.Sum256(r.Secret), Node: r.Node}
	op.Authority = view.Authority().Revision
	if err := loop.Propose(ctx, a.backend, op); err != nil {
		if cluster.CodeOf(err) == cluster.Stale {
			return none, cluster.Errorf(cluster.Unavailable, "the cluster's keys are being rotated: try again")
		}
		return none, err
	}
	return a.welcome(r, certs)
}

// isBackWith tells whether a machine that is a member, and never heard so, asks again with another good token: the first may have expired by now. Its key
// proves that it is the same. Keys that are being replaced wait for it, so there is nothing to be committed.
func isBackWith(view *cluster.View, r peer.JoinRequest) bool {
	old, member := view.Node(r.Node.ID)
	token, ok := view.JoinToken(r.Token)
	return member && ok && token.Uses > 0 && old.Token != token.ID &&
		old.Key == r.Node.Key && old.Name == r.Node.Name && old.Address == r.Node.Address
}

// checkToken tells strangers nothing but that their token is no good. It goes by this node's clock; Apply, by the state's time.
func checkToken(view *cluster.View, r peer.JoinRequest, now time.Time) error {
	token, ok := view.JoinToken(r.Token)
	secret := sha256.Sum256(r.Secret)
	if !ok || subtle.ConstantTimeCompare(token.Hash[:], secret[:]) != 1 {
		return cluster.Errorf(cluster.Unauthorized, "The join token is not known to this cluster")
	}
	if token.Expired(cluster.At(now)) {
		return cluster.Errorf(cluster.Forbidden, "The join token has expired")
	}
	return nil
}

// applicant is what the cluster records of a joining machine: what it may say of itself, and the key that its certificate will
// be for. What it has is looked at when it is in.
func applicant(r peer.JoinRequest, key cluster.Hash) cluster.Node {
	n := r.Node
	return cluster.Node{
		ID: n.ID, Name: n.Name, Address: n.Address, Zone: n.Zone, Voter: n.Voter, Witness: n.Witness, Bridges: n.Bridges, Open: n.Open,
		Commands: r.Commands, Version: n.Version, Key: key,
		Host: cluster.HostFacts{Trouble: "the hypervisor has not answered yet"},
	}
}

// checkApplicant refuses what can never work, before anything is written.
func checkApplicant(view *cluster.View, r peer.JoinRequest) error {
	n := &r.Node
	if _, err := uuid.Parse(string(n.ID)); err != nil {
		return cluster.Errorf(cluster.Invalid, "the joining machine's node ID is not a UUID")
	}
	if err := errors.Join(checkName(n.Name), checkReachable(n.Address)); err != nil {
		return cluster.Errorf(cluster.Invalid, "%v", err)
	}
	if view.WasRemoved(n.ID) {
		return cluster.Errorf(cluster.Forbidden, "node %s was removed from this cluster and cannot rejoin: wipe its data directory and join as a new node", n.ID)
	}
	if r.LacksESP && (view.Settings().Tunnel.Encrypt || view.TunnelEncryptionPending()) {
		return cluster.Errorf(cluster.Conflict, "the joining machine cannot encrypt private networks, because %v: "+
			"use another kernel, or run `kilonova cluster settings --tunnel-encryption off`", ipsec.ErrNoESP)
	}
	for other := range view.Nodes() {
		switch {
		case other.Commands > r.Commands:
			return cluster.Errorf(cluster.Conflict, "the joining machine runs an older kilonova than node %s (%s): upgrade it first", other.Name, other.Version)
		case other.ID == n.ID:
		case other.Name == n.Name:
			return cluster.Errorf(cluster.Conflict, "the name %s is taken by another node (%s): give this machine another one with --name", n.Name, other.Address)
		case other.Address == n.Address:
			return cluster.Errorf(cluster.Conflict, "the address %s is in use by node %s: set --bind to an address of this machine", n.Address, other.Name)
		}
	}
	return nil
}

type signedPair struct{ peer, api, by []byte }

func (a *joinServer) sign(view *cluster.View, r peer.JoinRequest) (signedPair, error) {
	var p signedPair
	au := view.Authority()
	if au == nil {
		return p, cluster.Errorf(cluster.Unavailable, "this node has not caught up with the cluster yet: try again")
	}
	authority, err := pki.ParseCA(au.CACert, au.CAKey)
	if err != nil {
		return p, err
	}
	p.by = au.CACert
	s := pki.Subject{Role: pki.RolePeer, Node: r.Node.ID, Name: r.Node.Name, Address: r.Node.Address}
	if p.peer, err = authority.Sign(r.PeerCSR, s, time.Now()); err != nil {
		return p, cluster.Errorf(cluster.Invalid, "%v", err)
	}
	s.Role = pki.RoleAPI
	if p.api, err = authority.Sign(r.APICSR, s, time.Now()); err != nil {
		return p, cluster.Errorf(cluster.Invalid, "%v", err)
	}
	return p, nil
}

// welcome says what the new member needs to know, from a view that holds it.
func (a *joinServer) welcome(r peer.JoinRequest, certs signedPair) (peer.JoinResponse, error) {
	view := a.backend.Local()
	n, ok := view.Node(r.Node.ID)
	if !ok {
		return peer.JoinResponse{}, fmt.Errorf("enrol node %s: the node is missing from the state after the command was committed", r.Node.ID)
	}
	au := view.Authority()
	res := peer.JoinResponse{
		ClusterID: au.ClusterID, CACert: certs.by, PeerCert: certs.peer, APICert: certs.api,
		GossipKeys: au.GossipKeys, Node: *n,
	}
	for _, der := range au.Authorities() {
		if !bytes.Equal(der, certs.by) {
			res.OtherCAs = append(res.OtherCAs, der)
		}
	}
	for other := range view.Nodes() {
		if other.ID != n.ID && other.Lost == nil { // The new node tries only a few at a time.
			res.Peers = append(res.Peers, peer.Address{Node: other.ID, Address: other.Address})
		}
	}
	return res, nil
}

// joinLimiter limits the rate at which unauthenticated clients can try join tokens.
type joinLimiter struct{ slots chan struct{} }

// The secret has 256 bits, so this only keeps strangers from keeping the cluster busy.
const (
	attemptsAtOnce = 4
	attemptPause   = 50 * time.Millisecond
)

func newJoinLimiter() *joinLimiter { return &joinLimiter{slots: make(chan struct{}, attemptsAtOnce)} }

func (a *joinLimiter) wait(ctx context.Context) error {
	select {
	case a.slots <- struct{}{}:
		defer func() { <-a.slots }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if !backoff.Sleep(ctx, attemptPause) {
		return ctx.Err()
	}
	return nil
}
