package histories

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/objects"
)

// untilTerminating returns the events of a deleted namespace up to the start of its deletion, or nil if that is unknown.
// Its objects are deleted after this event, and before the namespace itself.
func untilTerminating(events []objects.Event) []objects.Event {
	for i := len(events) - 2; i >= 0 && events[i].Action == objects.Updated; i-- {
		if slices.Contains(events[i].Fields, "metadata.deletionTimestamp") {
			return events[:i+1]
		}
	}
	return nil
}

// NoteRecovery prints the command that extracts a deleted object, if its last state is stored.
func (r *Reader) NoteRecovery(events []objects.Event) {
	last, object := events[len(events)-1], r.History.Selection
	if last.Action != objects.Deleted || len(events) < 2 {
		return
	}
	resource := object.Resource.GroupResource.String()
	words := []string{"etcdkit", "kube", "extract", "recovered", resource + "/" + object.Name, "--clean"}
	if resource == "namespaces" {
		events = untilTerminating(events)
		if len(events) < 2 {
			return
		}
		last, words = events[len(events)-1], append(words[:4], "--clean", "-n", object.Name)
	} else if object.Namespace != "" {
		words = append(words, "-n", object.Namespace)
	}
	switch before := events[len(events)-2]; {
	case last.Source == LogSource:
		words = append(words, "--from", r.Source.AtRevision(last.Revision-1).String())
	case before.Revision == 0 || before.LogIndex != 0 || before.Action == objects.Deleted:
		return
	case before.Source == LogSource:
		words = append(words, "--from", r.Source.AtRevision(before.Revision).String())
	default:
		if r.From != "" {
			words = append(words, "--from", before.Source)
		}
		if last.Source == before.Source && last.Revision > 0 {
			words = append(words, "--rev", fmt.Sprint(last.Revision-1))
		}
	}
	if resource == "secrets" {
		words = append(words, "--include-secrets")
	}
	if r.Consistency == "s" {
		words = append(words, "--consistency", "s")
	}
	if r.Config != "" {
		words = append(words, "--encryption-config", r.Config)
	}
	if r.FlagSet.Changed("etcd-prefix") {
		words = append(words, "--etcd-prefix", strings.Join(r.Prefixes, ","))
	}
	r.App.Note("to recover the deleted object, write it to a file for kubectl apply:%s", hint.Command(append(words, sources.AccessFlags(r.FlagSet)...)...))
}
