package screen

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdkit/etcdkit/health/cluster"
	"github.com/etcdkit/etcdkit/health/live"
	"github.com/etcdkit/etcdkit/health/verdict"
	"github.com/etcdkit/etcdkit/internal/etcd"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/objects/browse"
)

// content is what a panel shows: a pane whose rows stay, and items that scroll.
type content struct {
	pane
	items []item
}

// sentence returns the content of a panel that has no rows.
func sentence(s string, l look, width int) content {
	return content{items: []item{{lines: wrap(s, l, 0, width)}}}
}

// list returns the content of the chosen panel. It has no sides if a command continues in the next line, or if a narrow screen
// needs their room for objects.
func (d Data) list(v viewState, s Screen) content {
	const wide = 100
	inner := pane{}.inner(s)
	hasLine := func(c content, is func(line) bool) bool {
		return slices.ContainsFunc(c.items, func(i item) bool { return slices.ContainsFunc(i.lines, is) })
	}
	open := v.Panel == Objects && v.scope != nil && s.Columns < wide
	if open {
		inner = s.Columns
	}
	c := d.panel(v, inner)
	if v.Panel == Overview && hasLine(c, func(l line) bool { return strings.HasSuffix(l.plain(), `\`) }) {
		c, open = d.panel(v, s.Columns), true
	}
	c.open = open
	if c.title == nil {
		c.title = titled(v.path(), "")
	}
	return c
}

// path names the list that is shown, and how the user has reached it.
func (v viewState) path() string {
	if v.scope == nil {
		return v.Panel.title()
	}
	return v.Panel.title() + " > " + groupName(v.scope.name)
}

// columnsOf returns the columns of a panel. The panel of problems has none.
func columnsOf(p Panel) []column {
	switch p {
	case Requests:
		return []column{
			words("MEMBER", 0), numberColumn("RANGE/S", 0), numberColumn("TXN/S", 0), numberColumn("PUT/S", 0), numberColumn("DELETE/S", 3),
			numberColumn("WATCH/S", 2), numberColumn("LEASE/S", 1), numberColumn("OTHER/S", 4), words("ROUND TRIPS P99", 16),
		}
	case Writers:
		return []column{numberColumn("WRITES/S", 0), numberColumn("BYTES/S", 1), numberColumn("CREATED", 2), numberColumn("DELETED", 3), words("NAME", 48)}
	case Leases:
		return []column{words("LEASE", 0), numberColumn("EXPIRES IN", 0), numberColumn("TTL", 1), numberColumn("KEYS", 0), words("FIRST KEY", 32)}
	case Watchers:
		return []column{
			words("MEMBER", 0), numberColumn("WATCHERS", 0), numberColumn("STREAMS", 0), numberColumn("SLOW", 0),
			numberColumn("PENDING EVENTS", 0), numberColumn("EVENTS/S", 0),
		}
	case Slow:
		return []column{words("MEMBER", 0), words("OPERATION", 0), numberColumn("SLOW", 0), numberColumn("P99", 0), numberColumn("RATE/S", 0)}
	}
	return nil
}

// panel returns the content of the chosen panel.
func (d Data) panel(v viewState, width int) content {
	if d.Tick == nil {
		return content{}
	}
	if v.Panel == Overview {
		return content{pane{title: titled("Problems", "")}, d.problems(v.filter, width)}
	}
	outdated := d.outdated(v.Panel)
	if missing := (v.Panel == Writers && d.Writers == nil) || (v.Panel == Leases && d.Leases == nil) || (v.Panel == Objects && v.columns == nil); missing && outdated != "" {
		return sentence(outdated, warning, width)
	} else if missing && v.Paused {
		return sentence("Nothing was measured here before the pause. Press space to continue.", plain, width)
	}
	d = d.known()
	t := table{columns: v.panelColumns()}
	title, note, empty := v.path(), "", "No member has readable metrics."
	if d.Tick.Preview {
		empty = "Measuring."
	}
	switch v.Panel {
	case Writers:
		if d.Writers == nil {
			return sentence("Counting writes. The first time, top also reads some keys to find those of Kubernetes.", plain, width)
		}
		note, t.rows = writers(d.Writers, v)
		empty = "Nothing was written."
		if d.Writers.Total.Writes > 0 && v.scope == nil {
			empty = "Only keys outside Kubernetes were written. Press g to list them."
		}
	case Leases:
		if d.Leases == nil {
			return sentence("Reading leases.", plain, width)
		}
		note, t.rows = d.leases()
		empty = "No leases."
	case Objects:
		if v.columns == nil {
			return sentence("Reading the list.", plain, width)
		}
		note, t.rows = listRows(d.List)
		empty = "No keys."
		if v.scope != nil {
			title = v.Panel.title() + " > " + d.List.Title
			if !browse.IsFolder(d.List.Group) {
				empty = "No objects."
			}
		}
	default:
		note, t.rows = d.loads(v.Panel)
		if v.Panel == Slow && d.Tick.Total.Measured {
			empty = "No operations."
		}
	}
	found := t.sorted(v.sorted[v.Panel]).matching(v.filterWords())
	titles, items := found.draw(width)
	p := pane{title: titled(title, note)}
	if outdated != "" {
		items, p.rows = dimmed(items), wrap(outdated+" These are the last values.", warning, 0, width)
	} else if v.Panel == Objects && d.Tick.FirstServing() == "" {
		p.rows = wrap("No quorum: this is what one member has stored. It may be outdated.", warning, 0, width)
	} else if doubt := d.listDoubt(v); doubt != "" {
		p.rows = wrap(doubt, warning, 0, width)
	} else if p.title.width() > width-len("  ") {
		p.title, p.rows = titled(title, ""), wrap(note, faint, 0, width)
	}
	switch {
	case len(items) > 0:
		p.rows = append(p.rows, titles)
		return content{p, items}
	case v.jumping:
		empty = "Press Enter to look it up."
	case v.Panel == Objects && d.List.Query != v.listing():
		empty = "Searching."
	case len(t.rows) > 0, v.Panel == Objects && v.filter != "":
		empty = fmt.Sprintf("No row matches %q.", v.filter)
	case v.listing().Failing:
		empty = "No object is failing."
	}
	return content{p, sentence(empty, plain, width).items}
}

// outdated returns why a panel gets no new values, or "" if it does.
func (d Data) outdated(p Panel) string {
	switch needsQuorum := p == Writers || p == Leases; {
	case d.silent():
		return "No member answers."
	case needsQuorum && d.hasStatus() && d.Tick.Verdict == verdict.Unhealthy && !d.hasQuorum():
		return "This panel cannot read keys without quorum."
	case d.Failed[p] != nil && etcd.Is(d.Failed[p], rpctypes.ErrPermissionDenied):
		return "This panel needs a user who may read all keys."
	case d.Failed[p] != nil:
		return d.Failed[p].Error() + "."
	}
	return ""
}

func (d Data) leases() (note string, rows []row) {
	note = output.Count(d.Leases.Total, "lease")
	if d.Tick.Total.Leases != (live.Leases{}) {
		note += "; per second: " + leasesText(d.Tick.Total.Leases)
	}
	if n := len(d.Leases.First); n < d.Leases.Total {
		note += fmt.Sprintf("; showing the %d that expire first", n)
	}
	for _, l := range d.Leases.First {
		cells := []cell{
			textCell(output.ID(uint64(l.ID))), numberCell(output.Duration(l.Remaining), l.Remaining.Seconds()),
			numberCell(output.Duration(l.TTL), l.TTL.Seconds()), numberCell(fmt.Sprint(l.Keys), float64(l.Keys)), textCell(l.Key),
		}
		all := func(width int) []line { return table{columns: columnsOf(Leases)}.all(cells, width) }
		rows = append(rows, row{cells: cells, key: "lease " + output.ID(uint64(l.ID)), detail: all})
	}
	return note, rows
}

// loads returns the rows of a panel that shows the load of each member.
func (d Data) loads(p Panel) (note string, rows []row) {
	unread := ""
	switch total := d.Tick.Total; {
	case p == Slow:
		note = "SLOW is how often an operation took over 100 ms since top started"
	case p == Requests && total.Measured:
		note = "per second: " + requestsText(total.Requests)
	case total.Measured:
		note = watchesText(total.Watches)
	}
	for _, i := range d.byName() {
		m, load := d.Tick.Members[i], d.Tick.Load[i]
		name, key := textCell(d.shortened(m.Label())), "load "+m.IDHex+m.Endpoint
		switch {
		case !load.Measured && d.Tick.Preview:
		case !load.Measured:
			unread = "; members without metrics are missing"
		case p == Requests:
			cells := []cell{name}
			r := load.Requests
			for _, rate := range []float64{r.Range, r.Txn, r.Put, r.Delete, r.Watch, r.Lease, r.Other} {
				cells = append(cells, numberCell(perSecond(rate), rate))
			}
			trips := d.trips(i)
			last := textCell(strings.Join(trips, ", "))
			if len(trips) > 1 {
				last.short = text(trips[0])
			}
			rows = append(rows, d.memberRow(i, key, append(cells, last)))
		case p == Watchers:
			cells := []cell{name}
			w := load.Watches
			for _, n := range []int{w.Watchers, w.Streams, w.Slow, w.Pending} {
				cells = append(cells, numberCell(fmt.Sprint(n), float64(n)))
			}
			rows = append(rows, d.memberRow(i, key, append(cells, numberCell(perSecond(w.Events), w.Events))))
		case p == Slow:
			for _, o := range load.Operations {
				if o.Slow > 0 || o.Rate > 0 {
					rows = append(rows, d.memberRow(i, key+o.Name, operation(name, o)))
				}
			}
		}
	}
	if p == Slow {
		rows = table{columns: columnsOf(Slow), rows: rows}.sorted(slowColumn).rows
	}
	return strings.TrimPrefix(note+unread, "; "), rows
}

// slowColumn is the number of the column SLOW.
const slowColumn = 3

func operation(member cell, o live.Operation) []cell {
	return []cell{
		member, textCell(operationTitle(o)), numberCell(fmt.Sprint(o.Slow), float64(o.Slow)),
		numberCell(secondsOrDash(o.P99), orZero(o.P99)), numberCell(perSecond(o.Rate), o.Rate),
	}
}

// operationTitle returns the name of an operation for people. Programs read its other name in JSON.
func operationTitle(o live.Operation) string {
	switch o.Name {
	case "other, such as reads that waited":
		return "other slow requests"
	case "confirm a read":
		return "reads waiting for the leader"
	}
	return o.Name
}

// trips lists the round trip times from the member with this index to its peers, the longest first. A narrow
// column cuts the end, so each time precedes its name.
func (d Data) trips(i int) (all []string) {
	for _, t := range d.peerTrips(i) {
		all = append(all, output.Seconds(t.p99)+" to "+t.peer)
	}
	return all
}

// trip is the round trip to a peer.
type trip struct {
	peer string
	p99  float64 // in seconds
	look look    // faint for the p99 since the start of etcd, which stands in until etcd measures again
}

// peerTrips returns the round trips to the other members that answer, the longest first. The metrics keep the last
// values of a peer that has stopped. In a playground, they also contain those to the member itself.
func (d Data) peerTrips(i int) (all []trip) {
	m := d.Tick.Members[i]
	for _, t := range m.Metrics.PeerRoundTrips {
		at := slices.IndexFunc(d.Tick.Members, func(peer cluster.Member) bool { return peer.Reachable && peer.ID != m.ID && peerID(peer) == t.To })
		if at < 0 {
			continue
		}
		peer := d.shortened(d.Tick.Members[at].Label())
		if last, ok := d.Tick.Load[i].RoundTrips[t.To]; ok {
			all = append(all, trip{peer, last, plain})
		} else if t.TotalP99Seconds != nil {
			all = append(all, trip{peer, *t.TotalP99Seconds, faint})
		}
	}
	slices.SortStableFunc(all, func(a, b trip) int { return cmp.Compare(b.p99, a.p99) })
	return all
}

// peerID returns the ID of a member as the metrics have it.
func peerID(m cluster.Member) string { return strconv.FormatUint(m.ID, 16) }

func orZero(p *float64) float64 {
	if p == nil {
		return 0
	}
	return *p
}
