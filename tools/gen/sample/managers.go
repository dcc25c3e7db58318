package main

import (
	"encoding/json"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/kubernetes/scheme"
)

// wrote records in the managed fields that a manager has written an object, or its status.
func wrote(o object, manager, subresource string, at metav1.Time) {
	kinds, _, err := scheme.Scheme.ObjectKinds(o)
	utilruntime.Must(err)
	entry := metav1.ManagedFieldsEntry{
		Manager: manager, Operation: metav1.ManagedFieldsOperationUpdate, APIVersion: kinds[0].GroupVersion().String(), Time: &at,
		FieldsType: "FieldsV1", FieldsV1: &metav1.FieldsV1{}, Subresource: subresource,
	}
	if manager == "kubectl" { // as in kubectl apply --server-side
		entry.Operation = metav1.ManagedFieldsOperationApply
	}
	entry.FieldsV1.SetRawBytes(managedFields(o, subresource))
	var kept []metav1.ManagedFieldsEntry
	for _, other := range o.GetManagedFields() {
		if other.Manager != manager || other.Subresource != subresource {
			kept = append(kept, other)
		}
	}
	o.SetManagedFields(append(kept, entry))
}

// managedFields returns the fields of an object, or only those of its status.
func managedFields(o object, subresource string) []byte {
	text, err := json.Marshal(o)
	utilruntime.Must(err)
	var all map[string]any
	utilruntime.Must(json.Unmarshal(text, &all))
	fields := map[string]any{}
	for name, value := range all {
		if (name == "status") == (subresource == "status") && name != "kind" && name != "apiVersion" {
			fields[name] = value
		}
	}
	if meta, ok := fields["metadata"].(map[string]any); ok {
		for _, name := range []string{"name", "namespace", "uid", "creationTimestamp", "managedFields", "generation"} {
			delete(meta, name)
		}
	}
	text, err = json.Marshal(fieldsOf(fields))
	utilruntime.Must(err)
	return text
}

// fieldsOf returns the names of the fields in a value, in the format FieldsV1.
func fieldsOf(value any) map[string]any {
	fields := map[string]any{}
	switch value := value.(type) {
	case map[string]any:
		for name, inner := range value {
			if name == "selector" { // always written as a whole
				inner = nil
			}
			fields["f:"+name] = fieldsOf(inner)
		}
	case []any:
		for _, item := range value {
			inner, _ := item.(map[string]any)
			key := keyOf(inner)
			if key == "" {
				return map[string]any{}
			}
			fields["k:"+key] = fieldsOf(item)
			fields["k:"+key].(map[string]any)["."] = map[string]any{}
		}
	}
	return fields
}

// keyOf returns what tells an item of a list from the others, or "" if the list is always
// written as a whole.
func keyOf(item map[string]any) string {
	if _, hasState := item["state"]; hasState {
		return ""
	}
	for _, names := range []string{"containerPort,protocol", "port,protocol", "type", "uid", "name"} {
		key := map[string]any{}
		for name := range strings.SplitSeq(names, ",") {
			if value, ok := item[name]; ok {
				key[name] = value
			}
		}
		if len(key) == strings.Count(names, ",")+1 {
			text, err := json.Marshal(key)
			utilruntime.Must(err)
			return string(text)
		}
	}
	return ""
}
