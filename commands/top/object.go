package top

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	kubecmd "github.com/etcdkit/etcdkit/commands/kube"
	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/histories"
	"github.com/etcdkit/etcdkit/commands/top/screen"
	"github.com/etcdkit/etcdkit/health/cluster/ask"
	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/sleep"
	"github.com/etcdkit/etcdkit/objects"
	"github.com/etcdkit/etcdkit/objects/describe"
)

// The summary of an object has this many changes, Events, and characters of a message.
const shownChanges, shownEvents, longestMessage = 5, 5, 200

// object sends the recent changes of an object or key, and its description if described is set.
func (o Options) object(a *app.App, source *panelSource, w *objects.Written, described bool) screen.Feed {
	return func(ctx context.Context, send func(func(*screen.Data))) (err error) {
		keys, prefixes, err := source.connectKeys(ctx, a, o.prefixes)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, keys.Close()) }()
		f := &followedKey{keys: keys.Live, reader: &objects.Reader{Keys: keys.Source, Prefixes: prefixes}, key: w.Key, seen: w.Revision}
		for {
			page, err := f.read(ctx)
			if err != nil {
				return err
			}
			send(func(d *screen.Data) { d.Object = page })
			if described && f.now == nil { // the page does not wait for the Events, which can be many
				f.now = a.Now
				continue
			}
			if err := sleep.For(ctx, o.Interval); err != nil {
				return err
			}
		}
	}
}

// followedKey is the key of an open page.
type followedKey struct {
	keys   *keyspace.Cluster
	reader *objects.Reader
	key    string
	now    func() time.Time // for the ages in a description; nil if the page has no description
	seen   int64            // the newest revision at which the key is known to exist
	page   *screen.Object   // of that revision, nil before the first read
	newest *keyspace.Record // that revision, if it is a readable object
	due    time.Time        // when the description is read again
}

// read returns the page of the key. It reads the values only if the key has changed, and keeps them if it is deleted.
func (f *followedKey) read(ctx context.Context) (*screen.Object, error) {
	now, err := f.keys.Get(ctx, f.key, clientv3.WithKeysOnly())
	if err != nil {
		return nil, fmt.Errorf("read the key: %w", err)
	}
	exists := len(now.Kvs) > 0
	if exists && now.Kvs[0].ModRevision != f.seen {
		f.seen, f.page, f.newest, f.due = now.Kvs[0].ModRevision, nil, nil, time.Time{}
	}
	if f.page == nil {
		at := f.seen
		if exists { // its last change may be compacted
			at = now.Header.GetRevision()
		}
		records, err := recentRevisions(ctx, f.keys, f.key, at)
		if err != nil {
			return nil, err
		}
		f.page = (&screen.Object{Key: f.key, Revision: f.seen})
		if len(records) > 0 {
			f.page.Facts = recordFacts(records[0])
		}
		addChanges(ctx, f.page, f.reader, records)
		if f.page.YAML != "" {
			f.newest = records[0]
		}
	}
	if err := f.updateDescription(ctx); err != nil {
		return nil, err
	}
	if exists {
		return f.page, nil
	}
	deleted := *f.page
	deleted.Facts = [][2]string{{"state", fmt.Sprintf("deleted; last seen at revision %d, later changes are not shown", f.seen)}}
	return &deleted, nil
}

// updateDescription describes the object again, because its Events and ages change without it. The Events can be many,
// so it pauses as a list does.
func (f *followedKey) updateDescription(ctx context.Context) error {
	if f.now == nil || f.newest == nil || f.now().Before(f.due) {
		return nil
	}
	began, page := f.now(), *f.page // the view may be drawing the old page
	fields, err := f.describe(ctx, f.newest)
	if err != nil {
		return err
	}
	page.Description, page.State = treeText(fields), treeText(stateIn(fields))
	f.page, f.due = &page, f.now().Add(listPause*f.now().Sub(began))
	return nil
}

// describe returns what kube describe prints for a record that is a readable object.
func (f *followedKey) describe(ctx context.Context, record *keyspace.Record) (objects.Fields, error) {
	item, _ := f.reader.Item(ctx, record)
	d, resource := describe.New(f.now()), kubecmd.ResourceNames{}.Resource(item)
	err := d.ReadRelated(ctx, f.reader, []objects.Selection{{Resource: resource, Namespace: item.Namespace, Name: item.Name}})
	d.SkipEvents = ask.Denied(err)
	if err != nil && !d.SkipEvents {
		return nil, err
	}
	fields, err := d.Describe(item, resource)
	if d.SkipEvents { // the state of the object needs neither
		fields = append(fields, objects.Field{Name: "Events", Value: "unknown: this user may not read them, or the related objects"})
	}
	return fields, err
}

func treeText(fields objects.Fields) string {
	var text strings.Builder
	kubecmd.WriteTree(&text, "", fields)
	return text.String()
}

// stateIn returns the parts of a description that say whether an object works: its state, that of its containers, its
// conditions unless it is a pod that has started, and its newest Events.
func stateIn(description objects.Fields) (state objects.Fields) {
	for _, f := range description {
		table, isTable := f.Value.(describe.Table)
		switch name := strings.TrimSpace(f.Name); {
		case name == "Events" && isTable:
			state = append(state, newestEvents(table))
		case name == "Conditions" && (description.Get("Containers") == nil || kubecmd.ScalarText(description.Get("Status")) == "Pending"):
			state = append(state, f)
		case name == "Containers", name == "Init Containers":
			containers, _ := f.Value.(objects.Fields)
			for _, c := range containers {
				details, _ := c.Value.(objects.Fields)
				if own := stateIn(details); own != nil {
					c.Name, c.Value = "Container "+c.Name, own
					state = append(state, c)
				}
			}
		case name == "Message": // in one line, because a container can write what looks like other fields
			f.Value = output.Abridge(strings.Join(strings.Fields(treeText(objects.Fields{f}))[1:], " "), longestMessage)
			state = append(state, f)
		case slices.Contains([]string{"Status", "Ready", "Replicas", "State", "Last State", "Reason", "Exit Code", "Restart Count", "Events"}, name):
			if !slices.Equal(kubecmd.LinesBeside(f.Value), []string{"<none>"}) {
				state = append(state, f)
			}
		}
	}
	return state
}

// newestEvents returns the last rows of a table of Events, the newest first.
func newestEvents(t describe.Table) objects.Field {
	name := "Events, newest first"
	if len(t.Rows) > shownEvents {
		name += fmt.Sprintf(" (%d of %d; d shows all)", shownEvents, len(t.Rows))
	}
	t.Rows = slices.Clone(t.Rows[max(0, len(t.Rows)-shownEvents):])
	slices.Reverse(t.Rows)
	return objects.Field{Name: name, Value: t}
}

// recentRevisions reads a key backwards from a revision. It returns one revision more than top shows,
// for the comparison. A watch from the past would make etcd read the history of all keys.
func recentRevisions(ctx context.Context, c *keyspace.Cluster, key string, revision int64) (all []*keyspace.Record, err error) {
	for len(all) <= shownChanges {
		resp, err := c.Get(ctx, key, clientv3.WithRev(revision))
		if errors.Is(err, rpctypes.ErrCompacted) || (err == nil && len(resp.Kvs) == 0) {
			break
		}
		if err != nil {
			return nil, fmt.Errorf("read the key: %w", err)
		}
		kv := resp.Kvs[0]
		all = append(all, &keyspace.Record{
			Key: kv.Key, Value: kv.Value, CreateRevision: kv.CreateRevision, ModRevision: kv.ModRevision, Version: kv.Version, Lease: kv.Lease,
		})
		revision = kv.ModRevision - 1
	}
	return all, nil
}

func recordFacts(r *keyspace.Record) [][2]string {
	facts := [][2]string{
		{"size", output.Bytes(int64(len(r.Value)))}, {"written", output.Times(int(r.Version))}, {"created at revision", fmt.Sprint(r.CreateRevision)},
	}
	if r.Lease != 0 {
		facts = append(facts, [2]string{"lease", output.ID(uint64(r.Lease))})
	}
	return facts
}

// addChanges describes the revisions as kube history does, which hides the values of Secrets. Keys outside
// Kubernetes and encrypted objects show only their sizes.
func addChanges(ctx context.Context, page *screen.Object, r *objects.Reader, records []*keyspace.Record) {
	key, ok := kube.Locate(r.Prefixes, []byte(page.Key))
	h := objects.History{Opaque: !ok || key.Prefix == "" || key.ShownName() != key.Name} // a diff would show a name that is a token
	if len(records) > 0 && kube.Classify(records[0].Value).Format == kube.Encrypted {
		h.Opaque, page.Facts = true, append(page.Facts, [2]string{"value", "encrypted"})
	}
	changes := make([]objects.LoggedChange, len(records))
	for i, record := range records {
		changes[i].Record = record
	}
	h.AddChanges(ctx, "live", r, changes)
	events := histories.ViewOf(h.Events("object"), !h.Opaque).Events
	page.Header = []string{"REVISION", "ACTION", "SIZE"}
	if !h.Opaque {
		page.Header = append(page.Header, "TIME", "MANAGER", "CHANGES")
	}
	for i := len(events) - 1; i >= max(0, len(events)-shownChanges); i-- {
		e := &events[i]
		changed := cmp.Or(strings.Join(e.Fields, ", "), "-")
		cells := []string{e.RevisionCell(), e.Action, output.Bytes(int64(e.ValueBytes)), e.TimeCell(time.DateTime), cmp.Or(e.Manager, "unknown"), changed}
		if e.Rewritten { // the object records only who has changed it, and when
			cells[3], cells[4], cells[5] = "-", "-", "nothing changed"
		}
		page.Changes = append(page.Changes, cells[:len(page.Header)])
		if page.Patch == "" && i > 0 { // a write may have changed nothing, and the first one has nothing to compare with
			_, page.Patch, _ = strings.Cut(e.Diff, " @@\n") // without the names of files
		}
	}
	if !h.Opaque && len(records) > 0 {
		page.YAML = maskedYAML(ctx, r, records[0])
	}
}

// maskedYAML returns an object as kube get prints it by default, or "" if it cannot be read.
func maskedYAML(ctx context.Context, r *objects.Reader, record *keyspace.Record) string {
	item, ok := r.Item(ctx, record)
	if !ok {
		return ""
	}
	o, err := item.Decode(objects.NewDecoder())
	if err != nil {
		return ""
	}
	new(kubecmd.ShownFields).Apply(o)
	text, _ := output.MarshalYAML(o) // the page is of use without it
	return string(text)
}
