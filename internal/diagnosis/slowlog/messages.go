package slowlog

import (
	"net"
	"strconv"
	"strings"
	"time"
)

// eventOf interprets a message. The texts are those in the source of etcd 3.5, 3.6 and 3.7.
func eventOf(m message) Event {
	f := m.fields
	switch m.text {
	case "apply request took too long":
		return Event{Kind: SlowApply, Took: f.duration(`"took":`), Request: appliedRequest(f)}
	case "request stats":
		return callEvent(f)
	case "slow fdatasync":
		return Event{Kind: SlowSync, Took: f.duration(`"took":`)}
	case "leader failed to send out heartbeat on time; took too long, leader is overloaded likely from slow disk":
		return Event{Kind: LateHeartbeat, Took: f.duration(`"exceeded-duration":`), Peer: f.raw(`"to":`)}
	case "starting an etcd server":
		return Event{Kind: Start, IsFirstStart: strings.HasPrefix(f.after(`"member-initialized":`), "false")}
	case "ready to serve client requests":
		return Event{Kind: Ready}
	case "received signal; shutting down":
		return Event{Kind: Stop}
	case "finished defragmenting directory":
		return Event{Kind: Defrag, Took: f.duration(`"took":`)}
	case "successfully sent database snapshot to client", "sent merged snapshot":
		return Event{Kind: Snapshot, Took: snapshotDuration(f.raw(`"took":`))}
	case "received and saved database snapshot":
		return Event{Kind: Snapshot, Took: f.duration(`"download-took":`)}
	case "peer became inactive (message send to peer failed)":
		return peerEvent(f.raw(`"peer-id":`), f.raw(`"error":`))
	case "lost TCP streaming connection with remote peer", "prober detected unhealthy status":
		return peerEvent(f.raw(`"remote-peer-id":`), f.raw(`"error":`))
	case "failed to reach the peer URL":
		return peerEvent(f.raw(`"remote-member-id":`), f.raw(`"error":`))
	}
	switch {
	case m.text == "trace", strings.HasPrefix(m.text, "trace["):
		return traceEvent(f)
	case strings.HasPrefix(m.text, "dropped ") && strings.Contains(m.text, "sending buffer is full"):
		// The buffer for a peer that is down fills, too.
		if strings.HasPrefix(f.after(`"remote-peer-active":`), "true") {
			return Event{Kind: PeerSilent, Peer: f.raw(`"remote-peer-id":`)}
		}
	}
	return Event{}
}

// snapshotDuration also reads the words of etcd 3.5, such as "6 seconds ago".
func snapshotDuration(took string) time.Duration {
	words := strings.Fields(took)
	if len(words) == 3 && words[2] == "ago" {
		return parseDuration(words[0] + words[1][:1]) // s, m or h
	}
	return parseDuration(took)
}

func peerEvent(peer, cause string) Event {
	has := func(text string) bool { return strings.Contains(cause, text) }
	switch {
	case has("connection refused"):
		return Event{Kind: PeerDown, Peer: peer}
	case has("timeout"), has("Timeout"), has("timed out"), has("deadline exceeded"), has("no route to host"), has("unreachable"):
		return Event{Kind: PeerSilent, Peer: peer}
	case has("unexpected EOF"), has("connection reset"):
		return Event{Kind: PeerClosed, Peer: peer}
	}
	return Event{} // an orderly stop closes connections, too
}

func appliedRequest(f fields) Request {
	content := f.text(`"request":`)
	r := requestOf(content)
	r.IsWrite = strings.HasPrefix(content, "header:") // only requests that pass through raft have one
	if r.IsWrite {
		r.Bytes = sumAfter(content, "value_size:")
		return r
	}
	response := f.raw(`"response":`)
	r.Keys = sumAfter(response, "range_response_count:")
	r.Bytes = numberAfter(response, "size:")
	return r
}

func callEvent(f fields) Event {
	// At the level debug, etcd reports every call.
	const defaultLimit = 300 * time.Millisecond
	took := f.duration(`"time spent":`)
	if took < defaultLimit && f.raw(`"level":`) != "warn" {
		return Event{}
	}
	content := f.text(`"request content":`)
	r := requestOf(content)
	switch strings.TrimPrefix(f.raw(`"response type":`), "/etcdserverpb.") {
	case "Maintenance/Defragment": // it is expected to be slow, and has its own message
		return Event{}
	case "KV/Put", "KV/DeleteRange", "KV/Compact", "Lease/LeaseGrant", "Lease/LeaseRevoke":
		r.IsWrite = true
	case "KV/Txn":
		r.IsWrite = strings.Contains(content, "request_put:") || strings.Contains(content, "request_delete_range:")
	}
	if r.IsWrite {
		r.Bytes = f.number(`"request size":`)
	} else {
		r.Keys = f.number(`"response count":`)
		r.Bytes = f.number(`"response size":`)
	}
	if host, _, err := net.SplitHostPort(f.raw(`"remote":`)); err == nil {
		r.Client = host
	}
	return Event{Kind: SlowCall, Took: took, Request: r}
}

// requestOf finds the first key in the text form of a protobuf message. It skips all other strings, so it cannot
// mistake a part of a value for a key.
func requestOf(content string) Request {
	for {
		at := strings.IndexByte(content, '"')
		if at < 0 {
			return Request{}
		}
		quoted, rest, isWhole := cutQuoted(content[at:])
		if !isWhole {
			return Request{}
		}
		if strings.HasSuffix(content[:at], "key:") {
			key, err := strconv.Unquote(content[at : len(content)-len(rest)])
			if err != nil {
				key = quoted
			}
			return Request{Key: key, IsRange: strings.HasPrefix(strings.TrimLeft(rest, " "), "range_end:")}
		}
		content = rest
	}
}

// traceEvent reads steps of the form 'NAME' FIELDS (duration: 1.5s).
//
// The duration of a step is the time since the previous one. So no step of a write counts as computing: whichever comes
// first also contains the wait for a commit of the database.
func traceEvent(f fields) Event {
	e := Event{Kind: Trace, Took: f.duration(`"duration":`)}
	detail := f.raw(`"detail":`)
	if _, rest, isRead := strings.Cut(detail, "range_begin:"); isRead {
		key, _, _ := strings.Cut(rest, "; range_end:")
		e.Request = Request{Key: unescape(key), Keys: numberAfter(rest, "response_count:")}
	}
	for steps := f.after(`"steps":`); ; {
		step, rest, found := strings.Cut(steps, "(duration: ")
		if !found {
			return e
		}
		var took string
		took, steps, _ = strings.Cut(rest, ")")
		_, name, _ := strings.Cut(step, "'")
		name, _, _ = strings.Cut(name, "'")
		switch name {
		case "agreement among raft nodes before linearized reading", "process raft request":
			e.Steps.Waiting += parseDuration(took)
		case "filter and sort the key-value pairs", "assemble the response":
			e.Steps.Computing += parseDuration(took)
		}
	}
}
