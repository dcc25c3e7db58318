package etcdlog

import (
	"net"
	"strconv"
	"strings"
	"time"
)

// startMessage has the settings of the member.
const startMessage = "starting an etcd server"

// eventOf interprets a message. The texts are those in the source of etcd 3.5, 3.6 and 3.7.
func eventOf(m *Message) Event {
	f := m.fields
	switch m.Text {
	case "apply request took too long":
		return Event{Kind: SlowApply, Took: f.duration("took"), Request: appliedRequest(f)}
	case "request stats":
		return callEvent(f, m.Level)
	case "slow fdatasync":
		return Event{Kind: SlowSync, Took: f.duration("took")}
	case "leader failed to send out heartbeat on time; took too long, leader is overloaded likely from slow disk":
		return Event{Kind: LateHeartbeat, Took: f.duration("exceeded-duration"), Peer: f.raw("to")}
	case startMessage:
		return Event{Kind: Start, IsFirstStart: f.value("member-initialized") == "false"}
	case "ready to serve client requests":
		return Event{Kind: Ready}
	case "received signal; shutting down", "closing etcd server", "closed etcd server":
		return Event{Kind: Stop}
	case "compact tree index":
		return Event{Kind: Compacting}
	case "finished scheduled compaction":
		return Event{Kind: Compaction, Took: f.duration("took")}
	case "finished defragmenting directory":
		return Event{Kind: Defrag, Took: f.duration("took")}
	case "successfully sent database snapshot to client", "sent merged snapshot":
		return Event{Kind: Snapshot, Took: snapshotDuration(f.raw("took"))}
	case "received and saved database snapshot":
		return Event{Kind: Snapshot, Took: f.duration("download-took")}
	case "peer became inactive (message send to peer failed)":
		return peerEvent(f.raw("peer-id"), f.raw("error"))
	case "lost TCP streaming connection with remote peer", "prober detected unhealthy status":
		return peerEvent(f.raw("remote-peer-id"), f.raw("error"))
	case "prober found high clock drift":
		return Event{Kind: ClockDrift, Took: f.duration("clock-drift"), Peer: f.raw("remote-peer-id")}
	case "failed to reach the peer URL":
		return peerEvent(f.raw("remote-member-id"), f.raw("error"))
	}
	switch {
	case m.Text == "trace", strings.HasPrefix(m.Text, "trace["):
		return traceEvent(m)
	case strings.HasPrefix(m.Text, "dropped ") && strings.Contains(m.Text, "sending buffer is full"):
		// The buffer for a peer that is down fills, too.
		if f.value("remote-peer-active") == "true" {
			return Event{Kind: PeerSilent, Peer: f.raw("remote-peer-id")}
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
	content := f.value("request")
	r := requestOf(content)
	r.IsWrite = strings.HasPrefix(content, `"header:`) // only requests that pass through raft have one
	if r.IsWrite {
		r.Bytes = sumAfter(content, "value_size:")
		return r
	}
	response := f.raw("response")
	r.Keys = sumAfter(response, "range_response_count:")
	r.Bytes = numberAfter(response, "size:")
	return r
}

func callEvent(f fields, level string) Event {
	// At the level debug, etcd reports every call.
	const defaultLimit = 300 * time.Millisecond
	took := f.duration("time spent")
	if took < defaultLimit && level != "warn" {
		return Event{}
	}
	content := f.value("request content")
	r := requestOf(content)
	call := strings.TrimPrefix(f.raw("response type"), "/etcdserverpb.")
	switch call {
	case "Maintenance/Defragment": // it is expected to be slow, and has its own message
		return Event{}
	case "KV/Put", "KV/DeleteRange", "KV/Compact", "Lease/LeaseGrant", "Lease/LeaseRevoke":
		r.IsWrite = true
	case "KV/Txn":
		r.IsWrite = strings.Contains(content, "request_put:") || strings.Contains(content, "request_delete_range:")
	}
	if r.Key == "" && !r.IsWrite && call != "KV/Range" {
		_, r.Call, _ = strings.Cut(call, "/")
	}
	if r.IsWrite {
		r.Bytes = f.number("request size")
	} else {
		r.Keys = f.number("response count")
		r.Bytes = f.number("response size")
	}
	if host, _, err := net.SplitHostPort(f.raw("remote")); err == nil {
		r.Client = host
	}
	return Event{Kind: SlowCall, Took: took, Request: r}
}

// requestOf reads a request that is a JSON string. Usually, its first string is a key without escapes, and then it
// needs no decoding.
func requestOf(value string) Request {
	before, rest, _ := strings.Cut(value, `\`)
	key, rest, _ := strings.Cut(rest, `\`)
	if strings.HasSuffix(before, "key:") && strings.HasPrefix(key, `"`) && strings.HasPrefix(rest, `"`) {
		return Request{Key: key[1:], IsRange: strings.HasPrefix(skipSpaces(rest[1:]), "range_end:")}
	}
	return firstKey(unquote(value))
}

// firstKey finds the first key in the text form of a protobuf message. It skips all other strings, so it cannot
// mistake a part of a value for a key.
func firstKey(content string) Request {
	for {
		at := strings.IndexByte(content, '"')
		if at < 0 {
			return Request{}
		}
		length := quotedLength(content[at:])
		if length == 0 {
			return Request{}
		}
		quoted, rest := content[at:at+length], content[at+length:]
		if strings.HasSuffix(content[:at], "key:") {
			key, err := strconv.Unquote(quoted)
			if err != nil {
				key = quoted[1 : length-1]
			}
			return Request{Key: key, IsRange: strings.HasPrefix(skipSpaces(rest), "range_end:")}
		}
		content = rest
	}
}
