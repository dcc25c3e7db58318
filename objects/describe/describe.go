// Package describe arranges Kubernetes' objects for reading, with the titles that kubectl users know.
// It reads only masked objects. Fields without a short form follow under their own names.
package describe

import (
	"fmt"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/objects"
	"github.com/etcdkit/etcdkit/objects/columns"
)

// Lines is a value of a description with one text on each line.
type Lines []string

// Table is a value of a description with columns.
type Table struct {
	Header   []string
	Rows     [][]string
	Optional []string // columns that a narrow terminal omits, the least important first
}

const none = "<none>"

// Describer describes the objects of one source.
type Describer struct {
	// Unread counts the Events and related objects that could not be decoded, by resource.
	Unread map[string]int
	// SkipEvents omits the Events, and saves reading them.
	SkipEvents bool

	now       time.Time
	decoder   *objects.Decoder
	related   map[subject][]relative
	leftovers map[subject][]leftover
}

// New returns a Describer whose ages end at now.
func New(now time.Time) *Describer {
	return &Describer{Unread: map[string]int{}, now: now, decoder: objects.NewDecoder(), related: map[subject][]relative{}, leftovers: map[subject][]leftover{}}
}

// Describe returns the titles and values that describe an object. If the object cannot be decoded, it
// returns the error, and what is known without its content.
func (d *Describer) Describe(i *objects.Item, r objects.Resource) (objects.Fields, error) {
	p, meta := &page{now: d.now}, &objects.Meta{}
	p.add("Name", i.ShownName())
	p.add("Namespace", i.Namespace)
	o, err := i.Decode(d.decoder)
	if err != nil {
		p.add("Kind", r.Kind)
	} else {
		o.Mask()
		meta, p.rest, r.Kind = o.Meta(), o.Fields, o.Kind
		p.add("Kind", o.Kind+" ("+o.APIVersion+")")
		allocatable := fieldsAt(p.rest, "status.allocatable")
		p.cells, err = cellsOf(columns.NewTable(r, true), i, meta, d.now)
		p.addObject(r)
		d.addRelated(p, i, r.Kind, meta, allocatable)
		if i.GroupResource() == "namespaces" && !meta.Deleted.IsZero() {
			d.addLeftovers(p, i)
		}
	}
	p.add("In etcd", storedFields(i, meta))
	if !d.SkipEvents {
		p.add("Events", d.table(eventRelation(), d.relatives(i, "events", r.Kind, meta)))
	}
	return p.shown, err
}

// cellsOf returns the cells that a table shows of an object, by their titles.
func cellsOf(table *columns.Table, i *objects.Item, meta *objects.Meta, now time.Time) (named objects.Fields, err error) {
	cells, err := table.Cells(i, columns.Row{Name: i.ShownName(), Meta: meta, Now: now})
	for n, cell := range cells {
		named = append(named, objects.Field{Name: table.Columns[n].Title, Value: cell})
	}
	return named, err
}

// addObject adds all fields of an object.
func (p *page) addObject(r objects.Resource) {
	p.addMetadata()
	conditions := p.takeConditions()
	switch r.GroupResource.String() {
	case "pods":
		p.addPod()
	case "nodes":
		p.addNode()
	case "services":
		p.addService()
	case "deployments.apps", "replicasets.apps", "statefulsets.apps", "replicationcontrollers":
		p.addReplicas()
		p.addWorkload("spec.template")
	case "daemonsets.apps", "jobs.batch":
		p.addCells("status", "completions", "duration")
		p.addWorkload("spec.template")
	case "cronjobs.batch":
		p.addWorkload("spec.jobTemplate.spec.template")
	case "roles.rbac.authorization.k8s.io", "clusterroles.rbac.authorization.k8s.io":
		p.addRole()
	case "ingresses.networking.k8s.io":
		p.addIngress()
	case "secrets", "configmaps":
		p.add("Type", p.take("type"))
	case "namespaces", "persistentvolumes", "persistentvolumeclaims":
		p.addCells("status")
		p.dropDefaults("status.phase=" + textAt(p.cells, "status"))
		p.addRest("spec", "status")
	default:
		for _, cell := range p.cells {
			if cell.Name != "name" && cell.Name != "age" && cell.Value != none && cell.Value != "<unset>" {
				p.addCells(cell.Name)
			}
		}
	}
	p.addRest()
	p.add("Conditions", conditions)
}

func (p *page) addMetadata() {
	metadata := fieldsAt(p.rest, "metadata")
	p.drop("metadata", "kind", "apiVersion")
	p.add("Created", p.moment(textAt(metadata, "creationTimestamp")))
	p.add("Terminating", p.moment(textAt(metadata, "deletionTimestamp")))
	p.add("Labels", orNone(pairs(fieldsAt(metadata, "labels"), "=")))
	annotations := without(fieldsAt(metadata, "annotations"), "kubectl.kubernetes.io/last-applied-configuration")
	p.add("Annotations", orNone(pairs(annotations, ": ")))
	p.add("Finalizers", metadata.Get("finalizers"))
	for _, owner := range itemsAt(metadata, "ownerReferences") {
		title := "Owned By"
		if owner.Get("controller") == true {
			title = "Controlled By"
		}
		p.add(title, textAt(owner, "kind")+"/"+textAt(owner, "name"))
	}
}

// takeConditions returns the conditions as a table. It returns nil and leaves them if they have another form.
func (p *page) takeConditions() any {
	t := Table{Header: []string{"type", "status", "age", "reason", "message"}}
	for _, c := range itemsAt(p.rest, "status.conditions") {
		if textAt(c, "type") == "" {
			return nil
		}
		t.Rows = append(t.Rows, []string{
			textAt(c, "type"), textAt(c, "status"), age(textAt(c, "lastTransitionTime"), p.now), textAt(c, "reason"), textAt(c, "message"),
		})
	}
	if t.Rows == nil {
		return nil
	}
	p.drop("status.conditions")
	return t
}

// storedFields returns etcd's metadata for an object.
func storedFields(i *objects.Item, meta *objects.Meta) objects.Fields {
	var p page
	p.add("Key", strings.TrimSuffix(string(i.Record.Key), i.Name)+i.ShownName())
	p.add("Size", output.Bytes(int64(i.Stored)))
	if e := i.Encrypted; e != nil {
		p.add("Encryption", join(", key ", e.Provider, e.Key))
	} else if i.GroupResource() == "secrets" && kube.Classify(i.Value).Format.Plain() {
		p.add("Encryption", "not encrypted")
	}
	p.add("Revision", fmt.Sprintf("%d (created at %d, %s)", i.ModRevision, i.CreateRevision, output.Count(int(i.Version), "write")))
	p.add("Last Writer", meta.LastWriter())
	if i.Lease != 0 {
		p.add("Lease", output.ID(uint64(i.Lease)))
	}
	return p.shown
}
