package extract

import (
	"cmp"
	"fmt"

	"github.com/etcdkit/etcdkit/objects"
)

// hasRepeatedKeys reports whether a list in a Pod, or in a template for Pods, has two items
// with the same key, such as two environment variables with one name. API servers accept
// them, but not in a server-side apply.
func hasRepeatedKeys(value any) bool {
	fields, _ := value.(objects.Fields)
	for _, f := range fields {
		items, isList := f.Value.([]any)
		if !isList && hasRepeatedKeys(f.Value) {
			return true
		}
		seen := make(map[string]bool)
		for _, item := range items {
			key := keyIn(f.Name, item)
			if (key != "" && seen[key]) || hasRepeatedKeys(item) {
				return true
			}
			seen[key] = true
		}
	}
	return false
}

// keyIn returns the key of an item in a list that may repeat it, or "".
func keyIn(list string, item any) string {
	fields, _ := item.(objects.Fields)
	switch list {
	case "env", "imagePullSecrets":
		return textAt(fields, "name")
	case "hostAliases":
		return textAt(fields, "ip")
	case "ports":
		if port := fields.Get("containerPort"); port != nil {
			return fmt.Sprintf("%v/%s", port, cmp.Or(textAt(fields, "protocol"), "TCP"))
		}
	}
	return ""
}
