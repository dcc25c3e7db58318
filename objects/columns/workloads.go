package columns

import (
	"fmt"
	"strings"

	"github.com/etcdkit/etcdkit/internal/output"
)

// ofWorkload returns the columns of Pods and of what creates them.
func ofWorkload(resource string) []Column {
	number := func(title, path string) Column { return Column{Title: title, path: path, missing: "0"} }
	switch resource {
	case "pods":
		return podColumns()
	case "replicationcontrollers", "replicasets.apps":
		return append([]Column{
			name(), number("desired", "spec.replicas"), number("current", "status.replicas"), number("ready", "status.readyReplicas"), age(),
		}, templateColumns("spec.template.spec", "spec.selector")...)
	case "deployments.apps":
		return append([]Column{
			name(), readyReplicas(), number("up-to-date", "status.updatedReplicas"), number("available", "status.availableReplicas"), age(),
		}, templateColumns("spec.template.spec", "spec.selector")...)
	case "statefulsets.apps":
		return append([]Column{name(), readyReplicas(), age()}, templateColumns("spec.template.spec", "")...)
	case "daemonsets.apps":
		return append([]Column{
			name(), number("desired", "status.desiredNumberScheduled"), number("current", "status.currentNumberScheduled"),
			number("ready", "status.numberReady"), number("up-to-date", "status.updatedNumberScheduled"),
			number("available", "status.numberAvailable"),
			{Title: "node selector", needs: []string{"spec.template.spec.nodeSelector"}, cell: func(r *Row) string {
				return labelsAt(r.fields, "spec", "template", "spec", "nodeSelector")
			}},
			age(),
		}, templateColumns("spec.template.spec", "spec.selector")...)
	}
	return nil
}

// ofBatch returns the columns of Jobs and CronJobs.
func ofBatch(resource string) []Column {
	switch resource {
	case "jobs.batch":
		return append([]Column{
			name(),
			{Title: "status", needs: []string{"status.conditions.type", "status.conditions.status"}, cell: jobStatus},
			{Title: "completions", needs: []string{"spec.completions", "spec.parallelism", "status.succeeded"}, cell: jobCompletions},
			{Title: "duration", needs: []string{"status.startTime", "status.completionTime"}, cell: jobDuration},
			age(),
		}, templateColumns("spec.template.spec", "spec.selector")...)
	case "cronjobs.batch":
		return append([]Column{
			name(),
			{Title: "schedule", path: "spec.schedule"},
			{Title: "timezone", path: "spec.timeZone", missing: none},
			{Title: "suspend", missing: unset, needs: []string{"spec.suspend"}, cell: func(r *Row) string { return capital(textAt(r.fields, "spec", "suspend")) }},
			counted("active", "status.active"),
			{Title: "last schedule", needs: []string{"status.lastScheduleTime"}, cell: func(r *Row) string {
				if r.fields.Get("status", "lastScheduleTime") == nil {
					return none
				}
				return r.sinceAt("status", "lastScheduleTime")
			}},
			age(),
		}, templateColumns("spec.jobTemplate.spec.template.spec", "spec.jobTemplate.spec.selector")...)
	}
	return nil
}

func readyReplicas() Column {
	return Column{Title: "ready", needs: []string{"spec.replicas", "status.readyReplicas"}, cell: func(r *Row) string {
		return fmt.Sprintf("%d/%d", numberAt(r.fields, "status", "readyReplicas"), numberAt(r.fields, "spec", "replicas"))
	}}
}

// templateColumns returns the wide columns of a controller: the containers of its template,
// and its selector unless selector is "".
func templateColumns(template, selector string) []Column {
	list := func(title, field string) Column {
		return Column{Title: title, Wide: true, needs: []string{template + ".containers." + field}, cell: func(r *Row) string {
			var all []string
			for _, c := range itemsAt(r.fields, strings.Split(template+".containers", ".")...) {
				all = append(all, textAt(c, field))
			}
			return strings.Join(all, ",")
		}}
	}
	all := []Column{list("containers", "name"), list("images", "image")}
	if selector != "" {
		all = append(all, selectorColumn("selector", selector, true))
	}
	return all
}

func jobStatus(r *Row) string {
	switch {
	case r.isTrue("Complete"):
		return "Complete"
	case r.isTrue("Failed"):
		return "Failed"
	case !r.Meta.Deleted.IsZero():
		return "Terminating"
	}
	for _, condition := range []string{"Suspended", "FailureTarget", "SuccessCriteriaMet"} {
		if r.isTrue(condition) {
			return condition
		}
	}
	return "Running"
}

func jobCompletions(r *Row) string {
	succeeded, parallel := numberAt(r.fields, "status", "succeeded"), numberAt(r.fields, "spec", "parallelism")
	switch {
	case r.fields.Get("spec", "completions") != nil:
		return fmt.Sprintf("%d/%d", succeeded, numberAt(r.fields, "spec", "completions"))
	case parallel > 1:
		return fmt.Sprintf("%d/1 of %d", succeeded, parallel)
	}
	return fmt.Sprintf("%d/1", succeeded)
}

func jobDuration(r *Row) string {
	began, ended := timeAt(r.fields, "status", "startTime"), timeAt(r.fields, "status", "completionTime")
	switch {
	case began.IsZero():
		return ""
	case ended.IsZero():
		ended = r.Now
	}
	return output.Age(ended.Sub(began))
}
