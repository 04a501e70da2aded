package mirror

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// byteForByte is a backlog in which each byte is a request, or an answer.
type byteForByte struct{ open int }

func (b *byteForByte) Asked(piece []byte) { b.open += len(piece) }

func (b *byteForByte) Answered(piece []byte) bool {
	b.open -= len(piece)
	return b.open > 0
}

// A guest has two writes under way, and waits for both before it writes more. A replica that answers one and falls silent is found out; one that answers both is kept.
func TestPipe_EndsWhenTheLastOfSeveralRequestsIsNotAnswered(t *testing.T) {
	for answers, ends := range map[string]bool{"a": true, "ab": false} {
		synctest.Test(t, func(t *testing.T) {
			guest, near := net.Pipe()
			far, replica := net.Pipe()
			defer guest.Close()
			over := make(chan struct{})
			go func() {
				defer close(over)
				(&pipe{near: near, far: far, backlog: &byteForByte{}, heard: func([]byte) {}}).run()
			}()
			go io.Copy(io.Discard, guest)
			go io.Copy(io.Discard, replica)
			io.WriteString(guest, "ab")
			synctest.Wait()
			io.WriteString(replica, answers)
			select {
			case <-over:
				if !ends {
					t.Error("all was answered, and the connection was ended")
				}
			case <-time.After(2 * stallTimeout):
				if ends {
					t.Error("the guest waits, and nobody looks into it")
				}
			}
		})
	}
}

// A replica's host that dies between the connection and its greeting must not keep the guest waiting.
func TestPipe_EndsWithoutAGreeting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		guest, near := net.Pipe()
		far, _ := net.Pipe()
		hangUp := time.AfterFunc(time.Minute, func() { guest.Close() })
		defer hangUp.Stop()
		began := time.Now()
		(&pipe{near: near, far: far, backlog: &byteForByte{}, heard: func([]byte) {}}).run()
		if took := time.Since(began); took < dialTimeout || took > dialTimeout+2*stallCheck {
			t.Errorf("the connection ended after %v", took)
		}
	})
}
