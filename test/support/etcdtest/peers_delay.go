package etcdtest

import (
	"bytes"
	"io"
	"net/http"
	"time"
)

// delayAnswers makes each byte of an answer arrive late, without limiting the throughput. The messages of raft flow in
// the answers to requests that last.
func (p *peerProxy) delayAnswers(delay time.Duration) {
	p.relay.ModifyResponse = func(answer *http.Response) error {
		body := answer.Body
		line := delayLine{delay, make(chan packet, 4096)}
		r, w := io.Pipe()
		answer.Body = r
		go func() {
			defer close(line.packets)
			defer body.Close()
			_, _ = io.Copy(line, body) // until the request ends
		}()
		go func() {
			defer w.Close()
			for sent := range line.packets {
				time.Sleep(time.Until(sent.arrival))
				_, _ = w.Write(sent.data) // the receiver may be gone
			}
		}()
		return nil
	}
}

type packet struct {
	data    []byte
	arrival time.Time
}

type delayLine struct {
	delay   time.Duration
	packets chan packet
}

func (l delayLine) Write(p []byte) (int, error) {
	l.packets <- packet{bytes.Clone(p), time.Now().Add(l.delay)}
	return len(p), nil
}
