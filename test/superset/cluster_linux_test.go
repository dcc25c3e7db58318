package superset

import (
	"context"
	"fmt"
	"path"
	"strings"
	"sync"
	"testing"

	"go.etcd.io/etcd/api/v3/authpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdkit/etcdkit/test/support/etcdtest"
	"github.com/etcdkit/etcdkit/test/support/faultproxy"
	"github.com/etcdkit/etcdkit/test/support/porttest"
)

// prefix is the directory of the application, below another one.
const prefix = "/service/shop/"

// A cluster serves all trials of a condition.
type cluster struct {
	*etcdtest.Servers
	owner     *testing.T
	endpoints string
	admin     *clientv3.Client // has all rights, and no faults on its way
	filledAt  int64            // the revision of the last reset
}

func startCluster(t *testing.T, opts etcdtest.ServerOptions) *cluster {
	servers := etcdtest.StartServers(t, opts)
	first := servers.Members[0].Endpoint
	return &cluster{Servers: servers, owner: t, endpoints: first, admin: etcdtest.Client(t, first)}
}

func oneMember(t *testing.T) *cluster { return startCluster(t, etcdtest.ServerOptions{}) }

// enableAuth gives the user app a permission on the prefix.
func (c *cluster) enableAuth(permission authpb.Permission_Type) *cluster {
	t := c.owner
	etcdtest.EnableAuth(t, c.admin, "pw", etcdtest.User{Name: "app", Password: "pw", Prefix: prefix})
	c.admin = etcdtest.ClientOf(t, clientv3.Config{Endpoints: c.Endpoints(), Username: "root", Password: "pw"})
	if _, err := c.admin.RoleGrantPermission(t.Context(), "role-app", prefix, clientv3.GetPrefixRangeEnd(prefix), clientv3.PermissionType(permission)); err != nil {
		t.Fatal(err)
	}
	return c
}

// resetKeys gives each trial the same keys. They are more than the first page of a paged read.
func (r *trial) resetKeys() {
	_, err := r.admin.Delete(r.Context(), "", clientv3.WithPrefix())
	r.must(err)
	etcdtest.Fill(r, r.admin, prefix, 300, 500)
	r.filledAt = r.put(prefix + "last")
	r.before = r.keys(r.admin)
}

func (r *trial) put(key string) (revision int64) {
	resp, err := r.admin.Put(r.Context(), key, strings.Repeat("v", 500))
	r.must(err)
	return resp.Header.Revision
}

func (r *trial) keys(client *clientv3.Client) string {
	resp, err := client.Get(r.Context(), "", clientv3.WithPrefix())
	r.must(err)
	keys := map[string]string{}
	for _, kv := range resp.Kvs {
		keys[string(kv.Key)] = string(kv.Value)
	}
	return digest(keys)
}

// addUnstarted adds a member. etcd refuses that until its members have been connected for five seconds.
func (r *trial) addUnstarted(isLearner bool) (id uint64) {
	add := r.admin.MemberAdd
	if isLearner {
		add = r.admin.MemberAddAsLearner
	}
	peer := "http://" + porttest.Reserve(r.owner) // a URL that returns within a second gets the ID of the removed member
	etcdtest.Until(r, "etcd accepts a new member", func(ctx context.Context) bool {
		resp, err := add(ctx, []string{peer})
		if err == nil {
			id = resp.Member.ID
		}
		return err == nil
	})
	return id
}

func (r *trial) awaitMemberChanges() {
	r.addUnstarted(true)
	r.removeUnstarted()
}

// removeUnstarted removes the members that were added, and describes them.
func (r *trial) removeUnstarted() (removed string) {
	list, err := r.admin.MemberList(r.Context())
	r.must(err)
	for _, m := range list.Members {
		if m.Name == "" {
			removed += fmt.Sprintf("a new member, learner: %t", m.IsLearner)
			_, err := r.admin.MemberRemove(r.Context(), m.ID)
			r.must(err)
		}
	}
	return removed
}

// A recorder keeps the requests that reach a server. Of a stream, it has the first message.
type recorder struct {
	mu            sync.Mutex
	calls         []faultproxy.Call
	withoutBodies bool
}

func recordRequests(r *trial) {
	record := new(recorder)
	r.record = record
	r.endpoints = faultproxy.StartGRPC(r, r.endpoints, faultproxy.GRPCHooks{Before: func(_ context.Context, call faultproxy.Call) error {
		record.mu.Lock()
		defer record.mu.Unlock()
		record.calls = append(record.calls, call)
		return nil
	}})
}

// omitBodies is for a command whose requests have IDs or revisions, which differ in each trial.
func (c *recorder) omitBodies() {
	if c != nil {
		c.withoutBodies = true
	}
}

func (r *trial) noteRequests() {
	r.record.mu.Lock()
	defer r.record.mu.Unlock()
	if len(r.record.calls) == 0 {
		r.failure += "no request has reached the server"
	}
	for _, call := range r.record.calls {
		switch method := path.Base(call.Method); {
		case method == "LeaseKeepAlive": // a short lock may end before the first one
		case r.record.withoutBodies:
			r.notef("%s", method)
		default:
			r.notef("%s %q", method, call.Body)
		}
	}
}
