// Package browse lists what a keyspace contains, in two levels: its groups, and the objects or keys of one group.
// A group is a Kubernetes resource, or else the keys that begin with the same folder. No list contains a secret.
package browse

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/etcdkit/etcdkit/internal/keyspace"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/objects"
	"github.com/etcdkit/etcdkit/objects/columns"
)

// MaxRows limits a list, and with it the memory.
const MaxRows = 2000

// ungrouped is the group of the keys that are not in a folder.
const ungrouped = "(other keys)"

// Query selects the rows of a list.
type Query struct {
	Group     string // "" for the list of groups
	Namespace string // of the objects, "" for all
	Parent    string // their node or owner, such as "deployment web"; "" for any
	Filter    string // see NewFilter and CutSelector
	Failing   bool   // only the objects that are failing
	Wide      bool   // also the columns of kubectl's -o wide, and the labels
}

// List is a table of groups, objects or keys.
type List struct {
	Query
	Title   string // the group with the full name of its resource, such as pods for po, and the namespace
	Columns []Column
	Rows    []Row
	More    bool // there are more rows than the limit allows
	// Unchecked means that some objects are listed only because their labels and their state cannot be read.
	Unchecked bool

	filter Filter
}

// Column is a column of a list.
type Column struct {
	Title  string // in lower case
	Number bool
	Rank   int // a narrow screen omits the highest first; 0 always stays
}

// Row is a group, an object or a key.
type Row struct {
	Name     string // for people
	Key      string // in etcd, "" for a group; it may contain a token
	Revision int64  // of the key's last change
	Cells    []Cell
	// Children lists what the object contains or controls, such as the pods of a node. It is empty for other objects.
	Children Query
	Failing  bool // see isFailing
}

// Cell is a text, and the number by which it is sorted.
type Cell struct {
	Text  string
	Value float64
}

func number(n int64) Cell { return Cell{strconv.FormatInt(n, 10), float64(n)} }

// groupOf returns the group of a key. The name of a folder ends with a slash.
func groupOf(prefixes []string, key []byte) string {
	if k, ok := kube.Locate(prefixes, key); ok && k.Prefix != "" {
		return k.GroupResource()
	}
	name := string(key)
	if at := strings.IndexByte(name[min(1, len(name)):], '/'); at >= 0 {
		return name[:at+2]
	}
	return ungrouped
}

// Groups counts the keys of each group, the largest first. It reads all keys without their values.
func Groups(ctx context.Context, r *objects.Reader) (*List, error) {
	type sum struct{ keys, writes, revision int64 }
	list, sums := &List{}, map[string]sum{}
	_, err := r.Keys.Each(ctx, keyspace.Range{KeysOnly: true}, func(rec *keyspace.Record) error {
		name := groupOf(r.Prefixes, rec.Key)
		room := MaxRows
		if strings.HasSuffix(name, "/") { // folders leave room for the resources, which may come later
			room /= 2
		}
		if s, known := sums[name]; known || len(sums) < room {
			sums[name] = sum{s.keys + 1, s.writes + rec.Version, max(s.revision, rec.ModRevision)}
		} else {
			list.More = true
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("count the keys: %w", err)
	}
	list.Columns = []Column{{Title: "name"}, {Title: "keys", Number: true}, {"writes", true, 1}, {"last revision", true, 2}}
	for _, name := range slices.SortedStableFunc(maps.Keys(sums), func(a, b string) int { return cmp.Or(cmp.Compare(sums[b].keys, sums[a].keys), cmp.Compare(a, b)) }) {
		s := sums[name]
		list.Rows = append(list.Rows, Row{Name: name, Cells: []Cell{{Text: name}, number(s.keys), number(s.writes), number(s.revision)}})
	}
	return list, nil
}

// IsFolder reports whether a group consists of keys outside Kubernetes.
func IsFolder(group string) bool { return group == ungrouped || strings.HasSuffix(group, "/") }

var errFull = errors.New("the list is full")

// Members lists the objects or keys of a group. Ages end at now.
func Members(ctx context.Context, r *objects.Reader, q Query, now time.Time) (*List, error) {
	list, group := &List{Query: q, Title: q.Group, filter: NewFilter(q.Filter)}, q.Group
	var err error
	if IsFolder(group) {
		err = list.addKeys(ctx, r)
	} else {
		err = list.addObjects(ctx, r, now)
	}
	list.More = errors.Is(err, errFull)
	if err != nil && !list.More {
		return nil, fmt.Errorf("list %s: %w", group, err)
	}
	return list, nil
}

func (l *List) add(row Row) error {
	texts := make([]string, len(row.Cells))
	for i, c := range row.Cells {
		texts[i] = c.Text
	}
	switch {
	case !l.filter.Selects(texts...):
	case len(l.Rows) == MaxRows:
		return errFull
	default:
		l.Rows = append(l.Rows, row)
	}
	return nil
}

func (l *List) addKeys(ctx context.Context, r *objects.Reader) error {
	l.Columns = []Column{{"writes", true, 1}, {"last revision", true, 2}, {Title: "key"}}
	keys := keyspace.Range{Prefix: l.Group, KeysOnly: true}
	if l.Group == ungrouped {
		keys.Prefix = ""
	}
	_, err := r.Keys.Each(ctx, keys, func(rec *keyspace.Record) error {
		if groupOf(r.Prefixes, rec.Key) != l.Group {
			return nil
		}
		name := kube.ShownKey(rec.Key)
		return l.add(Row{Name: name, Key: string(rec.Key), Revision: rec.ModRevision, Cells: []Cell{number(rec.Version), number(rec.ModRevision), {Text: name}}})
	})
	return err
}

// addObjects adds the columns of kubectl, and the stored size before the last one.
func (l *List) addObjects(ctx context.Context, r *objects.Reader, now time.Time) error {
	resource, err := r.FindResource(ctx, l.Group, func(error) {}) // an unreadable definition only costs its columns
	if err != nil {
		return err
	}
	selection := objects.Selection{Resource: resource}
	l.Title = resource.GroupResource.String()
	if resource.Namespaced && l.Namespace != "" {
		l.Title, selection.Namespace = l.Title+" in "+l.Namespace, l.Namespace
	}
	if l.Parent != "" {
		l.Title += " of " + l.Parent
	}
	isChild, err := childFilter(ctx, r, resource, l.Query, now)
	if err != nil {
		return err
	}
	words, selector := CutSelector(l.Filter)
	labels, err := objects.ParseLabelSelector(selector)
	if err != nil {
		return err
	}
	l.filter = NewFilter(words)
	table, size := l.setColumns(resource)
	_, err = r.Each(ctx, selection, func(i *objects.Item) error {
		if !isChild(i) {
			return nil
		}
		unchecked := false // an unreadable object may match, so it is listed
		if l.Failing || len(labels) > 0 {
			meta, err := i.Meta()
			unchecked = err != nil
			if !unchecked && !labels.Matches(meta.Labels) {
				return nil
			}
		}
		cells := cellsOf(table, i, now)
		failing := isFailing(resource.GroupResource.String(), table.Columns, cells)
		isWarning := l.Failing && slices.ContainsFunc(cells, func(c Cell) bool { return c.Text == "Warning" }) // the type of an Event
		if l.Failing && !failing && !isWarning && !unchecked {
			return nil
		}
		l.Unchecked = l.Unchecked || unchecked
		if l.Wide {
			cells = append(cells, Cell{Text: columns.Labels(i)})
		}
		if resource.Namespaced {
			cells = slices.Insert(cells, 0, Cell{Text: i.Namespace})
		}
		cells = slices.Insert(cells, size, Cell{output.Bytes(int64(i.Stored)), float64(i.Stored)})
		return l.add(Row{objects.ObjectName(i.Key), string(i.Record.Key), i.ModRevision, cells, childrenOf(resource.GroupResource.String(), i.Namespace, i.ShownName()), failing})
	})
	if l.Wide {
		l.preferWide(table)
	}
	if seen := slices.IndexFunc(l.Columns, func(c Column) bool { return c.Title == "last seen" }); seen >= 0 {
		slices.SortStableFunc(l.Rows, func(a, b Row) int { return cmp.Compare(a.Cells[seen].Value, b.Cells[seen].Value) })
	}
	return err
}

// setColumns sets the columns for the objects of a resource. It returns their table, and the index of the stored size.
func (l *List) setColumns(resource objects.Resource) (table *columns.Table, size int) {
	table = columns.NewTable(resource, l.Wide || resource.GroupResource.String() == "pods")
	table.Columns = slices.DeleteFunc(table.Columns, func(c columns.Column) bool { return c.Wide && !l.Wide && c.Title != "ip" && c.Title != "node" })
	if resource.Namespaced {
		l.Columns = []Column{{Title: "namespace"}}
	}
	optional := table.Optional()
	slices.Reverse(optional)
	for _, c := range table.Columns {
		l.Columns = append(l.Columns, Column{Title: c.Title, Rank: slices.Index(optional, c.Title) + 1})
	}
	size = len(l.Columns)
	if l.Columns[size-1].Title == "message" { // long text comes last
		size--
		for i, c := range l.Columns { // a narrow screen keeps what has happened
			l.Columns[i].Rank = slices.Index([]string{"object", "type", "namespace"}, c.Title) + 1
		}
	}
	l.Columns = slices.Insert(l.Columns, size, Column{"stored", true, len(l.Columns) + 1})
	if l.Wide {
		l.Columns = append(l.Columns, Column{Title: "labels", Rank: 1})
	}
	return table, size
}

// preferWide lets a narrow screen omit empty columns first, then the usual ones, and then those that the user has asked for.
// The name and the state of an object stay.
func (l *List) preferWide(table *columns.Table) {
	for i, c := range l.Columns[:len(l.Columns)-1] {
		rank := 2 + i // above that of the labels
		switch isWide := slices.ContainsFunc(table.Columns, func(own columns.Column) bool { return own.Wide && own.Title == c.Title }); {
		case !isWide && slices.Contains([]string{"namespace", "name", "status", "object", "message"}, c.Title):
			rank = 0
		case !slices.ContainsFunc(l.Rows, func(r Row) bool { return r.Cells[i].Text != "" && r.Cells[i].Text != "<none>" }):
			rank += 2 * len(l.Columns)
		case !isWide:
			rank += len(l.Columns)
		}
		l.Columns[i].Rank = rank
	}
}

// isFailing reports whether an object has a bad status, or if it is a workload, no replica that is ready.
func isFailing(resource string, all []columns.Column, cells []Cell) bool {
	wanted := false // a column before "ready" says that it should have replicas
	for i, c := range all {
		switch text := cells[i].Text; {
		case c.Title == "desired":
			wanted = text != "0"
		case c.Title == "ready" && wanted && text == "0":
			return true
		case c.Title == "ready" && resource != "pods" && strings.HasPrefix(text, "0/") && text != "0/0":
			return true
		case c.Title == "status":
			state, _, _ := strings.Cut(strings.TrimPrefix(text, "Init:"), ",")
			// A pod has few regular states. Every other word is the reason why it has failed, which the kubelet chooses freely.
			isReason := resource == "pods" && state != "SchedulingGated" && strings.IndexFunc(state, unicode.IsUpper) == 0
			if tone := output.ToneOf(state); tone == output.Bad || (tone == output.Neutral && isReason) {
				return true
			}
		}
	}
	return false
}

// cellsOf returns the cells of an object. An object that cannot be read has a row, too.
func cellsOf(table *columns.Table, i *objects.Item, now time.Time) []Cell {
	var texts []string
	meta, err := i.Meta()
	if err == nil {
		texts, err = table.Cells(i, columns.Row{Name: i.ShownName(), Meta: meta, Now: now})
	}
	if i.Encrypted != nil && err != nil {
		texts = table.Unread(i.ShownName(), "(encrypted)")
	} else if err != nil {
		texts = table.Unread(i.ShownName(), "(unreadable)")
	}
	cells := make([]Cell, len(texts))
	for n, text := range texts {
		cells[n].Text = text
		switch table.Columns[n].Title {
		case "name":
		case "age", "last seen":
			cells[n].Value = secondsOf(text)
		case "restarts": // such as "3 (5m ago)", which would push other columns off the screen
			cells[n].Text, _, _ = strings.Cut(text, " ")
			fallthrough
		default:
			count, _ := strconv.Atoi(cells[n].Text) // other cells are sorted by their text
			cells[n].Value = float64(count)
		}
	}
	return cells
}

// secondsOf returns an age as kubectl formats it, such as 3d4h, in seconds. It ignores what follows the age.
func secondsOf(age string) (seconds float64) {
	units, count := map[rune]float64{'s': 1, 'm': 60, 'h': 3600, 'd': 86400, 'y': 365 * 86400}, 0.0
	for _, c := range age {
		switch {
		case '0' <= c && c <= '9':
			count = 10*count + float64(c-'0')
		case units[c] == 0:
			return seconds
		default:
			seconds, count = seconds+count*units[c], 0
		}
	}
	return seconds
}
