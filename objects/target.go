package objects

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Target is what an argument of a command selects: the objects of a resource, one
// object by its name, or one object by its etcd key.
type Target struct {
	Resource string // any name that [Catalog.Find] accepts
	Name     string // "" selects all objects
	Key      string // an etcd key; the other fields are empty then
}

var errMixedTargets = errors.New("use either RESOURCE NAME..., or RESOURCE/NAME..., or etcd keys")

// ParseTargets parses arguments as kubectl does: RESOURCE[,RESOURCE...] [NAME...] or
// RESOURCE/NAME... It also accepts etcd keys, which begin with a slash.
func ParseTargets(args []string) ([]Target, error) {
	isKey := func(arg string) bool { return strings.HasPrefix(arg, "/") }
	hasSlash := func(arg string) bool { return strings.Contains(arg, "/") }
	count := func(is func(string) bool) (n int) {
		for _, arg := range args {
			if is(arg) {
				n++
			}
		}
		return n
	}
	keys, slashes := count(isKey), count(hasSlash)
	switch {
	case keys != 0 && keys != len(args), slashes != 0 && slashes != len(args):
		return nil, errMixedTargets
	case keys > 0:
		all := make([]Target, len(args))
		for i, key := range args {
			all[i].Key = key
		}
		return all, nil
	case slashes > 0:
		return parsePairs(args)
	}
	var all []Target
	for resource := range strings.SplitSeq(args[0], ",") {
		if resource == "" {
			return nil, fmt.Errorf("invalid list of resources %q: a name is missing", args[0])
		}
		if len(args) == 1 {
			all = append(all, Target{Resource: resource})
		}
		for _, name := range args[1:] {
			all = append(all, Target{Resource: resource, Name: name})
		}
	}
	return all, nil
}

func parsePairs(args []string) ([]Target, error) {
	var all []Target
	for _, arg := range args {
		parts := strings.Split(arg, "/")
		if len(parts) != 2 || slices.Contains(parts, "") || strings.Contains(parts[0], ",") {
			return nil, fmt.Errorf("invalid object %q: want RESOURCE/NAME", arg)
		}
		all = append(all, Target{Resource: parts[0], Name: parts[1]})
	}
	return all, nil
}

// ParseTarget parses RESOURCE or RESOURCE/NAME.
func ParseTarget(arg string) (Target, error) {
	resource, name, named := strings.Cut(arg, "/")
	if resource == "" || (named && name == "") || strings.Contains(name, "/") { // a shell variable may be empty
		return Target{}, fmt.Errorf("invalid object %q: want RESOURCE or RESOURCE/NAME", arg)
	}
	return Target{Resource: resource, Name: name}, nil
}
