package columns

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/objects"
)

// ofPolicy returns the columns of autoscalers and limits.
func ofPolicy(resource string) []Column {
	switch resource {
	case "horizontalpodautoscalers.autoscaling":
		return []Column{
			name(),
			{Title: "reference", needs: []string{"spec.scaleTargetRef"}, cell: func(r *Row) string {
				return textAt(r.fields, "spec", "scaleTargetRef", "kind") + "/" + textAt(r.fields, "spec", "scaleTargetRef", "name")
			}},
			{Title: "targets", missing: none, needs: []string{"spec.metrics", "status.currentMetrics"}, cell: scalingTargets},
			{Title: "minpods", path: "spec.minReplicas", missing: unset},
			{Title: "maxpods", path: "spec.maxReplicas", missing: "0"},
			{Title: "replicas", path: "status.currentReplicas", missing: "0"},
			age(),
		}
	case "poddisruptionbudgets.policy":
		return []Column{
			name(),
			{Title: "min available", path: "spec.minAvailable", missing: "N/A"},
			{Title: "max unavailable", path: "spec.maxUnavailable", missing: "N/A"},
			{Title: "allowed disruptions", path: "status.disruptionsAllowed", missing: "0"},
			age(),
		}
	case "resourcequotas":
		return []Column{name(), quotaColumn("request", false), quotaColumn("limit", true), age()}
	}
	return nil
}

// ofAdmission returns the columns of rights and admission.
func ofAdmission(resource string) []Column {
	switch resource {
	case "rolebindings.rbac.authorization.k8s.io", "clusterrolebindings.rbac.authorization.k8s.io":
		return []Column{
			name(),
			{Title: "role", needs: []string{"roleRef"}, cell: func(r *Row) string {
				return textAt(r.fields, "roleRef", "kind") + "/" + textAt(r.fields, "roleRef", "name")
			}},
			age(),
			subjects("users", "User"), subjects("groups", "Group"), subjects("serviceaccounts", "ServiceAccount"),
		}
	case "certificatesigningrequests.certificates.k8s.io":
		return []Column{
			name(), age(),
			{Title: "signername", path: "spec.signerName", missing: none},
			{Title: "requestor", path: "spec.username"},
			{Title: "requestedduration", missing: none, needs: []string{"spec.expirationSeconds"}, cell: func(r *Row) string {
				if r.fields.Get("spec", "expirationSeconds") == nil {
					return ""
				}
				return output.Age(time.Duration(numberAt(r.fields, "spec", "expirationSeconds")) * time.Second)
			}},
			{Title: "condition", needs: []string{"status"}, cell: requestCondition},
		}
	case "priorityclasses.scheduling.k8s.io":
		return []Column{
			name(),
			{Title: "value", path: "value", missing: "0"},
			{Title: "global-default", path: "globalDefault", missing: "false"},
			age(),
			{Title: "preemptionpolicy", path: "preemptionPolicy"},
		}
	case "runtimeclasses.node.k8s.io":
		return []Column{name(), {Title: "handler", path: "handler"}, age()}
	case "validatingwebhookconfigurations.admissionregistration.k8s.io", "mutatingwebhookconfigurations.admissionregistration.k8s.io":
		return []Column{name(), counted("webhooks", "webhooks"), age()}
	}
	return nil
}

// scalingTargets returns the present value and the target of each metric of an autoscaler.
func scalingTargets(r *Row) string {
	var all []string
	current := itemsAt(r.fields, "status", "currentMetrics")
	for i, metric := range itemsAt(r.fields, "spec", "metrics") {
		var now objects.Fields
		if i < len(current) {
			now = current[i]
		}
		all = append(all, scalingTarget(metric, now))
	}
	if more := len(all) - 2; more > 0 {
		return fmt.Sprintf("%s + %d more...", strings.Join(all[:2], ", "), more)
	}
	return strings.Join(all, ", ")
}

func scalingTarget(metric, current objects.Fields) string {
	kind := textAt(metric, "type")
	if kind == "" {
		return "<unknown type>"
	}
	source := strings.ToLower(kind[:1]) + kind[1:] // the field of this type
	target, _ := metric.Get(source, "target").(objects.Fields)
	now := func(field string) string { return textAt(current, source, "current", field) }
	average := textAt(target, "averageValue")
	switch kind {
	case "Resource", "ContainerResource":
		label := textAt(metric, source, "name") + ": "
		if average != "" {
			return label + cmp.Or(now("averageValue"), unknown) + "/" + average
		}
		return label + percent(now("averageUtilization"), unknown) + "/" + percent(textAt(target, "averageUtilization"), "<auto>")
	case "Pods":
		return cmp.Or(now("averageValue"), unknown) + "/" + average
	}
	if average != "" {
		return cmp.Or(now("averageValue"), unknown) + "/" + average + " (avg)"
	}
	return cmp.Or(now("value"), unknown) + "/" + textAt(target, "value")
}

func percent(number, missing string) string {
	if number == "" {
		return missing
	}
	return number + "%"
}

// quotaColumn lists what is used of each resource, and how much may be.
func quotaColumn(title string, limits bool) Column {
	return Column{Title: title, needs: []string{"status.hard", "status.used"}, cell: func(r *Row) string {
		hard, _ := r.fields.Get("status", "hard").(objects.Fields)
		var all []string
		for _, f := range hard {
			if strings.HasPrefix(f.Name, "limits.") == limits {
				all = append(all, fmt.Sprintf("%s: %s/%s", f.Name, cmp.Or(textAt(r.fields, "status", "used", f.Name), "0"), textOf(f.Value)))
			}
		}
		slices.Sort(all)
		return strings.Join(all, ", ")
	}}
}

// subjects lists those of a kind that a binding gives its role to.
func subjects(title, kind string) Column {
	return Column{Title: title, Wide: true, needs: []string{"subjects"}, cell: func(r *Row) string {
		var all []string
		for _, s := range itemsAt(r.fields, "subjects") {
			name := textAt(s, "name")
			if kind == "ServiceAccount" {
				name = textAt(s, "namespace") + "/" + name
			}
			if textAt(s, "kind") == kind {
				all = append(all, name)
			}
		}
		return strings.Join(all, ", ")
	}}
}

func requestCondition(r *Row) string {
	has := make(map[string]bool)
	for _, c := range itemsAt(r.fields, "status", "conditions") {
		has[textAt(c, "type")] = true
	}
	condition := "Pending"
	switch {
	case has["Denied"]:
		condition = "Denied"
	case has["Approved"]:
		condition = "Approved"
	}
	if has["Failed"] {
		condition += ",Failed"
	}
	if r.fields.Get("status", "certificate") != nil {
		condition += ",Issued"
	}
	return condition
}
