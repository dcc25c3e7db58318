package histories

import (
	"strconv"
	"testing"
	"time"

	"github.com/etcdkit/etcdkit/objects"
	"github.com/etcdkit/etcdkit/test/support/screens"
)

func TestScreens(t *testing.T) {
	screens.Check(t, "kube-history", ViewOf(sampleEvents(), false).Result(false))
}

func sampleEvents() []objects.Event {
	at := time.Date(2026, 11, 29, 20, 22, 39, 0, time.UTC)
	kubectl, controller := &objects.Manager{Name: "kubectl-client-side-apply"}, &objects.Manager{Name: "kube-controller-manager", Subresource: "status"}
	events := []objects.Event{
		{Action: objects.Created, Revision: 57, Time: at, Writer: kubectl},
		{Action: objects.Updated, Revision: 59, Time: at.Add(time.Second), Writer: controller, Fields: []string{"status.observedGeneration", "status.replicas"}},
		{
			Action: objects.Updated, Revision: 10060, Time: at.Add(time.Hour), Writer: kubectl,
			Fields: []string{"metadata.annotations[deployment.kubernetes.io/revision]", "spec.replicas", "spec.template.spec.containers[web].image"},
		},
		{Action: objects.Updated, Revision: 10061, Time: at.Add(time.Hour + time.Second), Writer: controller, Fields: []string{"status.lastProbe"}},
		{Action: objects.Updated, Revision: 10062, Time: at.Add(time.Hour + 2*time.Second), Writer: controller, Rewritten: true},
		{Action: objects.Updated, Revision: 10063, Time: at.Add(time.Hour + 3*time.Second), Writer: controller, Fields: []string{"status.lastProbe"}},
		{Action: objects.Deleted, Revision: 10107, Earliest: at.Add(2 * time.Hour), Latest: at.Add(2*time.Hour + 2*time.Second)},
	}
	for i, e := range events {
		for _, path := range e.Fields {
			events[i].Changes = append(events[i].Changes, objects.FieldChange{Path: path, Old: strconv.Itoa(i), New: strconv.Itoa(i + 1)})
		}
	}
	return events
}
