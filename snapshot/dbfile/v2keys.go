package dbfile

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"go.etcd.io/etcd/server/v3/etcdserver/api/snap"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"github.com/etcdkit/etcdkit/internal/datadir/wal"
)

// v2KeysPrefix is the folder of users' keys in the v2 store. The members are in /0.
const v2KeysPrefix = "/1/"

// v2Node is a key or a folder in the v2 store, as a .snap file has it.
type v2Node struct {
	Path     string
	Children map[string]v2Node // nil in a key
}

func (n v2Node) addKeys(keys map[string]bool) {
	if n.Children == nil && strings.HasPrefix(n.Path, v2KeysPrefix) {
		keys[n.Path] = true
	}
	for _, child := range n.Children {
		child.addKeys(keys)
	}
}

// V2Keys returns how many keys of the v2 API the directory has. etcd 3.5 keeps them in its .snap
// files and its log, and not in the database. The number is for a warning: it includes keys that
// have expired since the last .snap file, and omits those in files that cannot be read.
func (d *DataDir) V2Keys(ctx context.Context) int {
	keys, after := map[string]bool{}, uint64(0)
	names, _ := partsOf(d.Path).RaftSnapshots()
	if len(names) > 0 {
		var store struct{ Root v2Node }
		if s, err := snap.Read(zap.NewNop(), slices.Max(names)); err == nil && json.Unmarshal(s.GetData(), &store) == nil {
			store.Root.addKeys(keys)
			after = s.GetMetadata().GetIndex()
		}
	}
	if d.Log == nil {
		return len(keys)
	}
	_ = d.Log.Entries(ctx, max(after, d.Log.begins-1), func(e *raftpb.Entry) error {
		request, _ := wal.Decode(e)
		r := request.V2
		switch {
		case r == nil || !strings.HasPrefix(r.Path, v2KeysPrefix):
		case r.Method == "PUT" || r.Method == "POST":
			keys[r.Path] = true
		case r.Method == "DELETE":
			maps.DeleteFunc(keys, func(key string, _ bool) bool { return strings.HasPrefix(key+"/", r.Path+"/") })
		}
		return nil
	})
	return len(keys)
}
