//go:build compat && linux

package compat_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/internal/metricsfile"
	"github.com/etcdkit/etcdkit/test/support/porttest"
)

// In calls.txt, each command line is followed by indented facts about its result. New facts may be added.
func TestCallsOfAReleaseHaveTheSameResults(t *testing.T) {
	t.Parallel()
	isException := exceptions(t)
	eachRelease(t, "calls.txt", func(t *testing.T, release string) {
		sh := prepareCalls(t, today, release)
		var call, stderr string
		var facts []string
		for _, line := range readLines(t, release, "calls.txt") {
			fact, isFact := strings.CutPrefix(line, "\t")
			switch {
			case !isFact:
				call = line
				facts, stderr = sh.facts(call)
			case slices.Contains(facts, fact), isException(call + ": " + fact):
			case strings.HasPrefix(fact, "exit "):
				t.Errorf("%s: %s, was %s\n%s", call, facts[0], fact, stderr)
			default:
				t.Errorf("gone: %s: %s", call, fact)
			}
		}
	})
}

// prepareCalls returns a shell with the files and the cluster that the calls need.
func prepareCalls(t *testing.T, b build, release string) shell {
	t.Helper()
	sh, _ := unpack(t, b, release)
	for name, from := range map[string]string{
		"config.yaml":     filepath.Join(release, "config.yaml"),
		"kube.db":         filepath.Join(root, "secrets/testdata/kube/mixed.db"),
		"encryption.yaml": filepath.Join(root, "secrets/testdata/kube/encryption-config.yaml"),
	} {
		content, err := os.ReadFile(from)
		check(t, err)
		check(t, os.WriteFile(filepath.Join(sh.dir, name), content, 0o600))
	}
	return sh
}

// facts runs a call. It returns the exit code, the JSON fields with their types, and the metrics
// in out.prom with their labels. In a call, {dead} is an endpoint at which nobody listens.
func (s shell) facts(call string) (facts []string, stderr string) {
	s.t.Helper()
	metrics := filepath.Join(s.dir, "out.prom")
	code, stdout, stderr := s.run(strings.NewReplacer("{dead}", porttest.Reserve(s.t), "{live}", s.endpoint).Replace(call) + " -w json")
	for decoder := json.NewDecoder(strings.NewReader(stdout)); ; {
		var document any
		if decoder.Decode(&document) != nil {
			break
		}
		facts = append(facts, shapeOf("out", document)...)
	}
	var failure any
	if lines := strings.Split(strings.TrimSpace(stderr), "\n"); json.Unmarshal([]byte(lines[len(lines)-1]), &failure) == nil {
		facts = append(facts, shapeOf("err", failure)...)
	}
	facts = append(facts, takeMetrics(s.t, metrics)...)
	slices.Sort(facts)
	return append([]string{"exit " + strconv.Itoa(code)}, slices.Compact(facts)...), stderr
}

// shapeOf returns the path and the type of each value in a document. Null and empty lists count as absent.
func shapeOf(path string, value any) (facts []string) {
	switch value := value.(type) {
	case map[string]any:
		for name, field := range value {
			facts = append(facts, shapeOf(path+"."+name, field)...)
		}
	case []any:
		for _, item := range value {
			facts = append(facts, shapeOf(path+"[]", item)...)
		}
	case string:
		return []string{path + " string"}
	case float64:
		return []string{path + " number"}
	case bool:
		return []string{path + " bool"}
	}
	return facts
}

// takeMetrics returns the metrics and labels in a file, if there is one, and removes it.
func takeMetrics(t *testing.T, path string) (facts []string) {
	t.Helper()
	file, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	check(t, err)
	defer file.Close()
	families, err := metricsfile.Parse(file)
	check(t, errors.Join(err, os.Remove(path)))
	for name, family := range families {
		facts = append(facts, "metric "+name)
		for _, sample := range family.GetMetric() {
			for _, label := range sample.GetLabel() {
				facts = append(facts, fmt.Sprintf("metric %s{%s}", name, label.GetName()))
			}
		}
	}
	return facts
}
