package columns

import (
	"cmp"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/objects"
)

// ofStorage returns the columns of volumes and their claims.
func ofStorage(resource string) []Column {
	attributes := Column{Title: "volumeattributesclass", path: "spec.volumeAttributesClassName", missing: unset}
	class := Column{Title: "storageclass", path: "spec.storageClassName", cell: func(r *Row) string {
		return cmp.Or(r.Meta.Annotations["volume.beta.kubernetes.io/storage-class"], textAt(r.fields, "spec", "storageClassName"))
	}}
	mode := Column{Title: "volumemode", Wide: true, path: "spec.volumeMode", missing: unset}
	status := Column{Title: "status", path: "status.phase", cell: func(r *Row) string {
		if !r.Meta.Deleted.IsZero() {
			return "Terminating"
		}
		return textAt(r.fields, "status", "phase")
	}}
	switch resource {
	case "persistentvolumes":
		return []Column{
			name(),
			{Title: "capacity", path: "spec.capacity.storage", missing: "0"},
			{Title: "access modes", needs: []string{"spec.accessModes"}, cell: func(r *Row) string { return accessModes(r.fields, "spec") }},
			{Title: "reclaim policy", path: "spec.persistentVolumeReclaimPolicy"},
			status,
			{Title: "claim", needs: []string{"spec.claimRef"}, cell: func(r *Row) string {
				claim, _ := r.fields.Get("spec", "claimRef").(objects.Fields)
				if claim == nil {
					return ""
				}
				return textAt(claim, "namespace") + "/" + textAt(claim, "name")
			}},
			class, attributes,
			{Title: "reason", path: "status.reason"},
			age(), mode,
		}
	case "persistentvolumeclaims":
		return []Column{
			name(), status,
			{Title: "volume", path: "spec.volumeName"},
			{Title: "capacity", needs: []string{"status.capacity"}, cell: ifBound(func(r *Row) string {
				return cmp.Or(textAt(r.fields, "status", "capacity", "storage"), "0")
			})},
			{Title: "access modes", needs: []string{"status.accessModes"}, cell: ifBound(func(r *Row) string { return accessModes(r.fields, "status") })},
			class, attributes, age(), mode,
		}
	}
	return nil
}

// ofStorageDriver returns the columns of storage classes and attachments.
func ofStorageDriver(resource string) []Column {
	switch resource {
	case "storageclasses.storage.k8s.io":
		return []Column{
			defaultName("storageclass.kubernetes.io/is-default-class"),
			{Title: "provisioner", path: "provisioner"},
			{Title: "reclaimpolicy", path: "reclaimPolicy", missing: "Delete"},
			{Title: "volumebindingmode", path: "volumeBindingMode", missing: "Immediate"},
			{Title: "allowvolumeexpansion", path: "allowVolumeExpansion", missing: "false"},
			age(),
		}
	case "volumeattachments.storage.k8s.io":
		return []Column{
			name(),
			{Title: "attacher", path: "spec.attacher"},
			{Title: "pv", path: "spec.source.persistentVolumeName"},
			{Title: "node", path: "spec.nodeName"},
			{Title: "attached", path: "status.attached", missing: "false"},
			age(),
		}
	}
	return nil
}

// accessModes returns the access modes in the spec or the status of a volume, as short as
// kubectl writes them.
func accessModes(f objects.Fields, in string) string {
	modes := textsAt(f, in, "accessModes")
	var short []string
	for _, mode := range [][2]string{{"ReadWriteOnce", "RWO"}, {"ReadOnlyMany", "ROX"}, {"ReadWriteMany", "RWX"}, {"ReadWriteOncePod", "RWOP"}} {
		if slices.Contains(modes, mode[0]) {
			short = append(short, mode[1])
		}
	}
	return strings.Join(short, ",")
}

// defaultName returns the name of a class, which says if an annotation makes it the default.
func defaultName(annotation string) Column {
	return Column{Title: "name", cell: func(r *Row) string {
		if r.Meta.Annotations[annotation] == "true" {
			return r.Name + " (default)"
		}
		return r.Name
	}}
}

// ifBound returns a cell that is empty for a claim without a volume, whose status does not count.
func ifBound(cell cell) cell {
	return func(r *Row) string {
		if textAt(r.fields, "spec", "volumeName") == "" {
			return ""
		}
		return cell(r)
	}
}
