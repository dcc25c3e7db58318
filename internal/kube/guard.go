package kube

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// Verdicts say which directories are prefixes of Kubernetes. For one of the [UsualPrefixes], the names of
// [markerKinds] suffice, whatever their values are. Elsewhere, other programs use the same names, so the values decide.
type Verdicts struct{ byDir map[string]*verdict }

type verdict struct {
	objects []string // the keys to change that may be objects in this directory
	isNamed bool     // it has enough of the markerKinds
	isKube  bool
	err     error
}

// Around finds the first key that is inside a Kubernetes prefix, and returns its outermost prefix, or "".
// It reports a denied read only if it finds no prefix.
func (v Verdicts) Around(keys ...string) (prefix string, denied error) {
	for _, key := range keys {
		for _, dir := range guardedDirs(key) {
			switch verdict := v.byDir[dir]; {
			case verdict == nil:
			case verdict.isKube:
				return shownPrefix(dir), nil
			case unlessDenied(verdict.err) != nil:
				return "", verdict.err
			case verdict.err != nil && dir != "": // a user who owns /jobs/ need not be able to read /pods/
				denied = verdict.err
			}
		}
	}
	return "", denied
}

// Judge judges the directories around keys that are about to change. It reads the first name of a few
// resources in one round trip. It reads values only if these leave open whether one of the keys belongs to Kubernetes.
func (p Prober) Judge(ctx context.Context, keys ...string) Verdicts {
	v := Verdicts{map[string]*verdict{}}
	for _, key := range keys {
		for _, dir := range guardedDirs(key) {
			v.add(dir, key)
		}
	}
	p.judge(ctx, v)
	return v
}

func (v Verdicts) add(dir, key string) {
	if v.byDir[dir] == nil {
		v.byDir[dir] = &verdict{}
	}
	if mayBeObject(dir, key) {
		v.byDir[dir].objects = append(v.byDir[dir].objects, key)
	}
}

func (p Prober) judge(ctx context.Context, v Verdicts) {
	var names []*probe
	for _, dir := range slices.Sorted(maps.Keys(v.byDir)) {
		dirs, _ := markerDirs(dir)
		for _, key := range v.byDir[dir].objects {
			if part, _ := firstPart([]byte(key[len(dir)+1:])); !isGroup(part) && !slices.Contains(dirs, dir+"/"+part+"/") {
				dirs = append(dirs, dir+"/"+part+"/")
			}
		}
		names = append(names, &probe{dir: dir, reads: p.firstOf(dirs, clientv3.WithLimit(1), clientv3.WithKeysOnly())})
	}
	p.run(ctx, names)
	for _, one := range names {
		markers, enough := markerDirs(one.dir)
		markers = slices.DeleteFunc(markers, func(marker string) bool { return !hasKeyIn(one.found, marker) })
		verdict := v.byDir[one.dir]
		verdict.isNamed, verdict.err = len(markers) >= enough, one.err
		verdict.isKube = verdict.isNamed && slices.Contains(UsualPrefixes(), one.dir)
	}

	var values []*probe
	for _, one := range names {
		if keys := v.evidence(one); len(keys) > 0 {
			reads := make([]clientv3.Op, len(keys))
			for i, key := range keys {
				reads[i] = p.get(key)
			}
			values = append(values, &probe{dir: one.dir, reads: reads})
		}
	}
	p.run(ctx, values)
	for _, one := range values {
		var finder Finder
		finder.addAll(one.found)
		v.byDir[one.dir].isKube, v.byDir[one.dir].err = slices.Contains(finder.Prefixes(), one.dir), one.err
	}
}

// evidence returns the keys whose values can decide what the names of a directory have left open.
func (v Verdicts) evidence(names *probe) []string {
	verdict := v.byDir[names.dir]
	keys := slices.DeleteFunc(slices.Clone(verdict.objects), func(key string) bool {
		prefix, _ := v.Around(key)
		return prefix != ""
	})
	if verdict.isKube || len(names.found) == 0 || (len(keys) == 0 && !verdict.isNamed) {
		return nil
	}
	for _, kv := range names.found {
		keys = append(keys, string(kv.Key))
	}
	slices.Sort(keys)
	return slices.DeleteFunc(slices.Compact(keys), func(key string) bool {
		prefix, _, _, ok := splitAtKind([]byte(key))
		return !ok || prefix != names.dir
	})
}

// Within returns prefixes of Kubernetes that have keys in [from, end), as text, or "" if there is none. It
// skips no key, so it may take longer than the timeout. The directories around from are left to [Prober.Judge].
func (p Prober) Within(ctx context.Context, read RangeReader, from, end string) (string, error) {
	reading, stop := context.WithCancel(ctx)
	defer stop()
	names := nameSearch{kinds: map[string][]string{}, isKube: func(dir string) bool {
		v := Verdicts{map[string]*verdict{dir: {}}}
		p.judge(ctx, v) // after an error, the values in the range decide
		return v.byDir[dir].isKube
	}}
	var finder Finder
	err := finder.AddRange(reading, func(ctx context.Context, from, end string, keysOnly bool, visit func(key, value []byte)) error {
		return read(ctx, from, end, keysOnly, func(key, value []byte) {
			visit(key, value)
			if keysOnly && names.add(string(key)) {
				stop()
			}
		})
	}, from, end)
	found := finder.Prefixes()
	for i, prefix := range found {
		found[i] = shownPrefix(prefix)
	}
	if prefix := cmp.Or(names.prefix, strings.Join(found, ", ")); prefix != "" {
		return prefix, nil
	}
	if err != nil {
		return "", fmt.Errorf("look for Kubernetes objects: %w", err)
	}
	// The range may end inside a control plane, before the objects that would show it.
	v := Verdicts{map[string]*verdict{}}
	for _, dir := range guardedDirs(names.last) {
		if hasDir([]byte(end), dir) && mayBeObject(dir, names.last) && !slices.Contains(guardedDirs(from), dir) {
			v.add(dir, names.last)
		}
	}
	p.judge(ctx, v)
	prefix, err := v.Around(names.last)
	return prefix, unlessDenied(err)
}

// maxNamedDirs is the number of directories that a nameSearch has judged before it gives up, because each takes round trips.
const maxNamedDirs = 8

// nameSearch ends the reading of a range early. It looks for a directory with enough of the [markerKinds] in sorted keys.
type nameSearch struct {
	isKube func(dir string) bool
	judged int // directories

	last   string
	kinds  map[string][]string // found so far, by directory around last
	prefix string              // the result
}

// add reports whether the search has a result.
func (s *nameSearch) add(key string) bool {
	s.last = key
	maps.DeleteFunc(s.kinds, func(dir string, _ []string) bool { return !hasDir([]byte(key), dir) })
	for _, dir := range possiblePrefixes(key) {
		kinds, enough := markerKinds(dir)
		kind, _, isDir := strings.Cut(key[len(dir)+1:], "/")
		if s.prefix != "" || !isDir || !slices.Contains(kinds, kind) || slices.Contains(s.kinds[dir], kind) {
			continue
		}
		s.kinds[dir] = append(s.kinds[dir], kind)
		if len(s.kinds[dir]) != enough || s.judged == maxNamedDirs {
			continue
		}
		s.judged++
		if s.isKube(dir) {
			s.prefix = shownPrefix(dir)
		}
	}
	return s.prefix != ""
}

// guardedDirs returns the possible prefixes of a key. A control plane at "/" shares
// that directory with all other programs, so only its objects belong to it.
func guardedDirs(key string) []string {
	dirs := possiblePrefixes(key)
	if len(dirs) > 0 && (!mayBeObject("", key) || IsBelowUsualPrefix(key)) {
		return dirs[1:]
	}
	return dirs
}

// mayBeObject reports whether a key in dir is below a built-in resource or an API group.
func mayBeObject(dir, key string) bool {
	rest := []byte(key[len(dir)+1:])
	part, deeper := firstPart(rest)
	isResource, _ := objectBelow(rest)
	return deeper && (isResource || isGroup(part))
}

// shownPrefix returns a prefix as --etcd-prefix has it.
func shownPrefix(prefix string) string { return cmp.Or(prefix, "/") }
