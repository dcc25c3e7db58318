package secrets

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"io"
	"regexp"
	"strings"
	"sync"

	"github.com/google/osv-scalibr/veles"

	"github.com/etcdkit/etcdkit/internal/kube"
)

const (
	// helmRelease is the prefix in the names of objects that contain Helm
	// releases.
	helmRelease = "sh.helm.release.v1."
	// gzipBase64 is the beginning of Helm's gzip data in base64.
	gzipBase64 = "H4sI"
	// maxRelease is the maximum size of an unpacked release in bytes.
	maxRelease = 16 << 20
)

// rule finds one kind of credential.
type rule struct {
	name  string
	finds func(value []byte) bool
	// needs lists strings, one of which is in every match. Searching for them
	// first is fast. If it is nil, the rule always runs.
	needs []string
}

// detectedBy returns a function that runs a detector of the veles library.
func detectedBy(d veles.Detector) func([]byte) bool {
	return func(value []byte) bool {
		hits, _ := d.Detect(value)
		return len(hits) > 0
	}
}

// patternMatcher returns a function that matches a regular expression, which is
// compiled at the first call.
func patternMatcher(expr string) func([]byte) bool {
	compiled := sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expr) })
	return func(value []byte) bool { return compiled().Match(value) }
}

// detect searches a value for credentials. It returns the names of the rules that
// found one, separated by commas, and discards what they found.
func detect(rules []rule, objectName string, value []byte) string {
	found := make(map[string]bool)
	applyRules(rules, value, found)
	if strings.HasPrefix(objectName, helmRelease) {
		applyRules(rules, decompressValue(value), found)
	}
	if len(found) == 0 {
		return ""
	}
	var names []string
	for _, r := range rules {
		if found[r.name] {
			names = append(names, r.name)
			delete(found, r.name)
		}
	}
	return strings.Join(names, ",")
}

func applyRules(rules []rule, value []byte, found map[string]bool) {
	for _, r := range rules {
		if !found[r.name] && r.mayFind(value) && r.finds(value) {
			found[r.name] = true
		}
	}
}

func (r rule) mayFind(value []byte) bool {
	for _, text := range r.needs {
		if bytes.Contains(value, []byte(text)) {
			return true
		}
	}
	return r.needs == nil
}

// decompressValue returns the readable part of the content of a Helm release: JSON that is
// compressed with gzip and encoded in base64. Objects stored as JSON have a
// second base64 encoding.
func decompressValue(value []byte) []byte {
	at := bytes.Index(value, []byte(gzipBase64))
	if at < 0 {
		twice := base64.StdEncoding.EncodeToString([]byte(gzipBase64))[:5] // the next character depends on what follows
		at = bytes.Index(value, []byte(twice))
		if at < 0 {
			return nil
		}
		once, _ := io.ReadAll(fromBase64(value[at:])) // an error only means that the end is missing
		return unpackOnce(once)
	}
	return unpackOnce(value[at:])
}

func unpackOnce(text []byte) []byte {
	packed, err := gzip.NewReader(fromBase64(text))
	if err != nil {
		return nil
	}
	content, _ := io.ReadAll(io.LimitReader(packed, maxRelease)) // an error only means that the end is missing
	return content
}

// fromBase64 decodes the base64 text at the beginning of text.
func fromBase64(text []byte) io.Reader {
	end := bytes.IndexFunc(text, func(r rune) bool {
		return (r < 'A' || r > 'Z') && (r < 'a' || r > 'z') && (r < '0' || r > '9') && r != '+' && r != '/'
	})
	if end < 0 {
		end = len(text)
	}
	return base64.NewDecoder(base64.RawStdEncoding, bytes.NewReader(text[:end]))
}

// isSearched reports whether objects of a resource are searched for credentials.
// It excludes resources with many objects that people do not write.
func isSearched(gr kube.GroupResource, name string) bool {
	switch gr.String() {
	case "secrets": // expected to contain credentials
		return strings.HasPrefix(name, helmRelease)
	case "leases.coordination.k8s.io", "endpointslices.discovery.k8s.io", "endpoints", "masterleases", "ranges":
		return false
	}
	return true
}
