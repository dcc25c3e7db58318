package columns

import (
	"fmt"
	"strings"

	"github.com/etcdkit/etcdkit/objects"
)

// ofBuiltIn returns the columns of a built-in resource. Those of an unknown one are its name
// and its age.
func ofBuiltIn(resource string) []Column {
	for _, of := range []func(string) []Column{ofWorkload, ofBatch, ofNetwork, ofIngress, ofStorage, ofStorageDriver, ofCluster, ofPolicy, ofAdmission} {
		if all := of(resource); all != nil {
			return all
		}
	}
	return []Column{name(), age()}
}

// ofCluster returns the columns of resources that describe the cluster and its use.
func ofCluster(resource string) []Column {
	switch resource {
	case "nodes":
		return nodeColumns()
	case "namespaces":
		return []Column{name(), {Title: "status", path: "status.phase"}, age()}
	case "events":
		return eventColumns()
	case "configmaps":
		return []Column{name(), {Title: "data", needs: []string{"data", "binaryData"}, cell: func(r *Row) string {
			return fmt.Sprint(countAt(r.fields, "data") + countAt(r.fields, "binaryData"))
		}}, age()}
	case "secrets":
		return []Column{name(), {Title: "type", path: "type"}, counted("data", "data"), age()}
	case "leases.coordination.k8s.io":
		return []Column{name(), {Title: "holder", path: "spec.holderIdentity"}, age()}
	case "customresourcedefinitions.apiextensions.k8s.io":
		return []Column{name(), {Title: "scope", path: "spec.scope"}, {Title: "kind", path: "spec.names.kind"}, age()}
	case "apiservices.apiregistration.k8s.io":
		return []Column{name(), {Title: "service", needs: []string{"spec.service"}, cell: apiService}, {
			Title: "available", needs: []string{"status.conditions"}, cell: apiServiceAvailable,
		}, age()}
	}
	return nil
}

// counted returns a column with the number of entries of a list or map.
func counted(title, path string) Column {
	return Column{Title: title, needs: []string{path}, cell: func(r *Row) string {
		return fmt.Sprint(countAt(r.fields, strings.Split(path, ".")...))
	}}
}

func nodeColumns() []Column {
	address := func(title, kind string) Column {
		return Column{Title: title, Wide: true, missing: none, needs: []string{"status.addresses"}, cell: func(r *Row) string {
			for _, a := range itemsAt(r.fields, "status", "addresses") {
				if textAt(a, "type") == kind {
					return textAt(a, "address")
				}
			}
			return ""
		}}
	}
	info := func(title, field string) Column {
		return Column{Title: title, Wide: true, missing: unknown, path: "status.nodeInfo." + field}
	}
	kernel := info("kernel-version", "kernelVersion")
	kernel.needs = []string{"status.nodeInfo.architecture"}
	kernel.cell = func(r *Row) string {
		version, architecture := textAt(r.fields, "status", "nodeInfo", "kernelVersion"), textAt(r.fields, "status", "nodeInfo", "architecture")
		if version == "" {
			version = unknown
		}
		if architecture != "" {
			version += " (" + architecture + ")"
		}
		return version
	}
	return []Column{
		name(),
		{Title: "status", needs: []string{"spec.unschedulable", "status.conditions.type", "status.conditions.status"}, cell: nodeStatus},
		{Title: "roles", missing: none, cell: nodeRoles},
		age(),
		{Title: "version", path: "status.nodeInfo.kubeletVersion"},
		address("internal-ip", "InternalIP"), address("external-ip", "ExternalIP"),
		info("os-image", "osImage"), kernel, info("container-runtime", "containerRuntimeVersion"),
	}
}

func nodeStatus(r *Row) string {
	status := "Unknown"
	switch r.conditionStatus("Ready") {
	case "":
	case "True":
		status = "Ready"
	default:
		status = "NotReady"
	}
	if r.fields.Get("spec", "unschedulable") == true {
		status += ",SchedulingDisabled"
	}
	return status
}

// nodeRoles returns the roles in the labels of a Node.
func nodeRoles(r *Row) string {
	var roles []string
	for label, value := range r.Meta.Labels {
		if role, ok := strings.CutPrefix(label, "node-role.kubernetes.io/"); ok {
			roles = append(roles, role)
		} else if label == "kubernetes.io/role" {
			roles = append(roles, value)
		}
	}
	return sortedList(roles)
}

func eventColumns() []Column {
	first := func(r *Row) string {
		if timeAt(r.fields, "firstTimestamp").IsZero() {
			return r.sinceAt("eventTime")
		}
		return r.sinceAt("firstTimestamp")
	}
	last := func(r *Row) string {
		switch {
		case r.fields.Get("series") != nil:
			return r.sinceAt("series", "lastObservedTime")
		case timeAt(r.fields, "lastTimestamp").IsZero():
			return first(r)
		}
		return r.sinceAt("lastTimestamp")
	}
	return []Column{
		{Title: "last seen", needs: []string{"lastTimestamp", "firstTimestamp", "eventTime", "series"}, cell: last},
		{Title: "type", path: "type"},
		{Title: "reason", path: "reason"},
		{Title: "object", needs: []string{"involvedObject.kind", "involvedObject.name"}, cell: func(r *Row) string {
			object := strings.ToLower(textAt(r.fields, "involvedObject", "kind"))
			if name := textAt(r.fields, "involvedObject", "name"); name != "" {
				object += "/" + name
			}
			return object
		}},
		{Title: "subobject", Wide: true, path: "involvedObject.fieldPath"},
		{Title: "source", Wide: true, needs: []string{"source", "reportingComponent", "reportingInstance"}, cell: eventSource},
		{Title: "first seen", Wide: true, cell: first},
		{Title: "count", Wide: true, needs: []string{"count"}, cell: eventCount},
		{Title: "name", Wide: true, cell: func(r *Row) string { return r.Name }},
		{Title: "message", needs: []string{"message"}, cell: func(r *Row) string { return strings.TrimSpace(textAt(r.fields, "message")) }},
	}
}

func eventSource(r *Row) string {
	component, host := textAt(r.fields, "source", "component"), textAt(r.fields, "source", "host")
	if component == "" {
		component = textAt(r.fields, "reportingComponent")
	}
	if host == "" {
		host = textAt(r.fields, "reportingInstance")
	}
	if host == "" {
		return component
	}
	return component + ", " + host
}

// eventCount returns how often an event happened. A single event of the new API has no count.
func eventCount(r *Row) string {
	count := numberAt(r.fields, "count")
	if r.fields.Get("series") != nil {
		count = numberAt(r.fields, "series", "count")
	} else if count == 0 {
		count = 1
	}
	return fmt.Sprint(count)
}

func apiService(r *Row) string {
	service, _ := r.fields.Get("spec", "service").(objects.Fields)
	if service == nil {
		return "Local"
	}
	return textAt(service, "namespace") + "/" + textAt(service, "name")
}

func apiServiceAvailable(r *Row) string {
	for _, c := range itemsAt(r.fields, "status", "conditions") {
		if textAt(c, "type") != "Available" {
			continue
		}
		status := textAt(c, "status")
		if status == "True" {
			return status
		}
		return fmt.Sprintf("%s (%s)", status, textAt(c, "reason"))
	}
	return "Unknown"
}
