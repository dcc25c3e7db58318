package wal

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/coreos/go-semver/semver"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// Request is the content of an entry. At most one field is set: a leader begins its term with an empty entry.
type Request struct {
	V3     *pb.InternalRaftRequest
	V2     *V2Request
	Change *raftpb.ConfChange
}

// V2Request is a request of etcd's v2 API. Members up to etcd 3.5 use it to publish themselves and the cluster version.
type V2Request struct{ Method, Path, Value string }

// IsMetadata reports whether the request publishes a member or the cluster version. etcd 3.7.4 and newer skip such a
// request, and panic on any other one with a path. Source: server/internal/legacyv2 in etcd.
func (r V2Request) IsMetadata() bool {
	ending := "/version"
	if strings.Contains(r.Path, "/members/") {
		ending = "/attributes"
	}
	return r.Method == "PUT" && strings.HasSuffix(r.Path, ending)
}

// Decode returns the content of an entry.
func Decode(e *raftpb.Entry) (r Request, err error) {
	switch e.GetType() {
	case raftpb.EntryNormal:
	case raftpb.EntryConfChange:
		r.Change = new(raftpb.ConfChange)
		if err := proto.Unmarshal(e.GetData(), r.Change); err != nil {
			return Request{}, fmt.Errorf("cannot decode entry %d: %w", e.GetIndex(), err)
		}
		return r, nil
	case raftpb.EntryConfChangeV2: // etcd never proposes one
		return r, nil
	default:
		return r, fmt.Errorf("entry %d has the unknown type %s", e.GetIndex(), e.GetType())
	}
	if len(e.GetData()) == 0 {
		return r, nil
	}
	// A request of the v2 API without a path, such as the quorum read of a health check, also parses as one of the v3 API.
	// It then seems to be a read and a put at once, which no real one is.
	v3 := new(pb.InternalRaftRequest)
	isV3 := proto.Unmarshal(e.GetData(), v3) == nil && (v3.Range == nil || v3.Put == nil)
	if isV3 {
		return Request{V3: v3}, nil
	}
	r.V2 = decodeV2(e.GetData())
	if r.V2 == nil {
		return r, fmt.Errorf("cannot decode entry %d", e.GetIndex())
	}
	return r, nil
}

// decodeV2 returns nil if b is not a request of the v2 API.
func decodeV2(b []byte) *V2Request {
	const methodField, pathField, valueField = 2, 3, 4
	var r V2Request
	ok := eachField(b, func(num protowire.Number, _ uint64, data []byte, _ int) {
		switch num {
		case methodField:
			r.Method = string(data)
		case pathField:
			r.Path = string(data)
		case valueField:
			r.Value = string(data)
		}
	})
	hasNoPath := r.Path == "" && r.Method != ""
	if !ok || (!hasNoPath && !strings.HasPrefix(r.Path, "/")) {
		return nil
	}
	return &r
}

// eachField calls visit with the number or the data of each field of a message, and with the offset at which the
// field ends. It reports whether the message is valid.
func eachField(b []byte, visit func(num protowire.Number, number uint64, data []byte, end int)) bool {
	for at := 0; at < len(b); {
		num, typ, n := protowire.ConsumeField(b[at:])
		if n < 0 {
			return false
		}
		_, _, tag := protowire.ConsumeTag(b[at:])
		var number uint64
		var data []byte
		switch typ {
		case protowire.VarintType:
			number, _ = protowire.ConsumeVarint(b[at+tag:])
		case protowire.BytesType:
			data, _ = protowire.ConsumeBytes(b[at+tag:])
		}
		at += n
		visit(num, number, data, at)
	}
	return true
}

// ClusterVersion returns the cluster version that a request sets, or nil if it does not set one.
func (r Request) ClusterVersion() (*semver.Version, error) {
	var text string
	switch {
	case r.V2 != nil && r.V2.Path == "/0/version":
		text = r.V2.Value
	case r.V3.GetClusterVersionSet() != nil:
		text = r.V3.GetClusterVersionSet().GetVer()
	default:
		return nil, nil
	}
	v, err := semver.NewVersion(text)
	if err != nil {
		return nil, fmt.Errorf("an entry sets the invalid cluster version %q: %w", text, err)
	}
	return v, nil
}

// Operation names a request, for example "put", "txn" or "lease-grant".
func (r Request) Operation() (name string) {
	switch {
	case r.Change != nil:
		return map[raftpb.ConfChangeType]string{
			raftpb.ConfChangeAddNode: "member-add", raftpb.ConfChangeAddLearnerNode: "learner-add",
			raftpb.ConfChangeRemoveNode: "member-remove", raftpb.ConfChangeUpdateNode: "member-update",
		}[r.Change.GetType()]
	case r.V2 != nil:
		return "v2-request"
	case r.V3 == nil:
		return "new-leader"
	}
	name = "unknown"
	r.V3.ProtoReflect().Range(func(field protoreflect.FieldDescriptor, _ protoreflect.Value) bool {
		if field.Message() != nil && field.Name() != "header" {
			name = strings.ReplaceAll(string(field.Name()), "_", "-")
		}
		return true
	})
	return name
}

// Write is the part of a request that puts or deletes. The log does not say whether etcd has carried it out.
type Write struct {
	Key, End    []byte         // End is that of a deleted range
	Put         *pb.PutRequest // nil for a deletion
	Conditional bool           // it is in a branch of a transaction that compares something
	Expected    int64          // the mod revision that the key must have: 0 if it must not exist, or AnyRevision
}

// AnyRevision is Write.Expected if the write does not compare the mod revision of its key.
const AnyRevision = -1

// Covers reports whether a write concerns a key.
func (w Write) Covers(key []byte) bool {
	if len(w.End) == 0 {
		return bytes.Equal(w.Key, key)
	}
	return bytes.Compare(w.Key, key) <= 0 && (bytes.Equal(w.End, []byte{0}) || bytes.Compare(key, w.End) < 0)
}

// Writes returns the writes of a request, also those in both branches of a transaction.
func (r Request) Writes() []Write {
	return appendWrites(nil, r.V3.GetPut(), r.V3.GetDeleteRange(), r.V3.GetTxn(), false, nil)
}

// appendWrites appends the writes of one operation. required are the comparisons that must hold for it.
func appendWrites(all []Write, put *pb.PutRequest, del *pb.DeleteRangeRequest, txn *pb.TxnRequest, conditional bool, required []*pb.Compare) []Write {
	if txn != nil {
		conditional = conditional || len(txn.GetCompare()) > 0
		for _, op := range txn.GetSuccess() {
			all = appendWrites(all, op.GetRequestPut(), op.GetRequestDeleteRange(), op.GetRequestTxn(), conditional, txn.GetCompare())
		}
		for _, op := range txn.GetFailure() {
			all = appendWrites(all, op.GetRequestPut(), op.GetRequestDeleteRange(), op.GetRequestTxn(), true, nil)
		}
	}
	if put == nil && del == nil {
		return all
	}
	w := Write{Key: put.GetKey(), Put: put, Conditional: conditional, Expected: AnyRevision}
	if del != nil {
		w.Key, w.End = del.GetKey(), del.GetRangeEnd()
	}
	for _, c := range required {
		if c.GetTarget() == pb.Compare_MOD && c.GetResult() == pb.Compare_EQUAL && bytes.Equal(c.GetKey(), w.Key) {
			w.Expected = c.GetModRevision()
		}
	}
	return append(all, w)
}
