package main

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"os"
	"strings"
	"time"

	"golang.org/x/net/dns/dnsmessage"
)

const (
	minQueriesPerCore = 20_000
	queriesPerRun     = 50_000
	queriesInFlight   = 32
)

// measureDNS counts the queries that a node answers in a second of its processor time.
func (b *bench) measureDNS(ctx context.Context, clouds [2]*sweepCloud) error {
	if os.Geteuid() != 0 {
		b.note("skipped: port 53 needs root")
		return nil
	}
	for i, c := range clouds {
		if _, err := c.run(ctx, step{words: strings.Fields("cluster settings --dns-zone cloud.test")}); err != nil {
			return err
		}
		node, err := url.Parse(c.urls()[0])
		if err != nil {
			return err
		}
		address := net.JoinHostPort(node.Hostname(), "53")
		if err := poll(ctx, c.Nodes[0], func() error { return askDNS(address, 1) }); err != nil {
			return err
		}
		f := figure{Name: "DNS queries on one core, among " + []string{"300", "3,000"}[i] + " servers", Unit: "/s", Limit: minQueriesPerCore, AtLeast: true}
		for range b.runs {
			used, err := c.cpuDuring(func() error { return askDNS(address, queriesPerRun) })
			if err != nil {
				return err
			}
			f.Values = append(f.Values, queriesPerRun/used[0].Seconds())
		}
		b.add(f)
	}
	return nil
}

// askDNS asks for the address of the server "subject" many times, and checks each answer.
func askDNS(address string, count int) error {
	name := dnsmessage.MustNewName("subject." + sweepProject + ".cloud.test.")
	query, err := (&dnsmessage.Message{Questions: []dnsmessage.Question{{Name: name, Type: dnsmessage.TypeA, Class: dnsmessage.ClassINET}}}).Pack()
	if err != nil {
		return err
	}
	conn, err := net.Dial("udp", address)
	if err != nil {
		return err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(2 * time.Minute)) // If it fails, so does the first write.
	packet := make([]byte, 512)
	for sent, answered := 0, 0; answered < count; answered++ {
		for ; sent < min(count, answered+queriesInFlight) && err == nil; sent++ {
			_, err = conn.Write(query)
		}
		var n int
		var reply dnsmessage.Message
		if err == nil {
			n, err = conn.Read(packet)
		}
		if err != nil || reply.Unpack(packet[:n]) != nil || len(reply.Answers) != 1 {
			return fmt.Errorf("query %d got %s with %d answers: %w", answered, reply.RCode, len(reply.Answers), err)
		}
	}
	return nil
}
