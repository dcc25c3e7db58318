package main

import (
	"fmt"
	"os"
	"regexp"
	"strings"
)

// protoField is a field of a message in a .proto file.
type protoField struct {
	number string
	name   string
	typ    string // as in the schema: "string", "[]core.v1.Pod" or "map[string]bytes"
}

// protoMessage is a message of a .proto file.
type protoMessage struct {
	name   string
	fields []protoField
}

var (
	packageLine = regexp.MustCompile(`^package ([\w.]+);$`)
	messageLine = regexp.MustCompile(`^message (\w+) \{$`)
	fieldLine   = regexp.MustCompile(`^(optional|repeated) ([\w.]+) (\w+) = (\d+);$`)
	mapLine     = regexp.MustCompile(`^map<(\w+), ([\w.]+)> (\w+) = (\d+);$`)
	otherLine   = regexp.MustCompile(`^(//.*|syntax .*|import .*|option .*|reserved .*|\}|)$`)
	license     = regexp.MustCompile(`(?s)/\*.*?\*/`)
)

// readProto reads a file that Kubernetes' generator wrote. Such a file has one
// declaration in each line and no nested messages. Any other line is an error.
func readProto(path string) (pkg string, messages []protoMessage, err error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return "", nil, err
	}
	for line := range strings.Lines(license.ReplaceAllString(string(data), "")) {
		line = strings.TrimSpace(line)
		if m := packageLine.FindStringSubmatch(line); m != nil {
			pkg = shortName(m[1])
		} else if m := messageLine.FindStringSubmatch(line); m != nil {
			messages = append(messages, protoMessage{name: m[1]})
		} else if f, ok := parseField(pkg, line); ok && len(messages) > 0 {
			last := &messages[len(messages)-1]
			last.fields = append(last.fields, f)
		} else if !otherLine.MatchString(line) {
			return "", nil, fmt.Errorf("%s: unknown form of line: %s", path, line)
		}
	}
	return pkg, messages, nil
}

func parseField(pkg, line string) (protoField, bool) {
	if m := mapLine.FindStringSubmatch(line); m != nil {
		return protoField{number: m[4], name: m[3], typ: "map[" + m[1] + "]" + typeName(pkg, m[2])}, true
	}
	m := fieldLine.FindStringSubmatch(line)
	if m == nil {
		return protoField{}, false
	}
	f := protoField{number: m[4], name: m[3], typ: typeName(pkg, m[2])}
	if m[1] == "repeated" {
		f.typ = "[]" + f.typ
	}
	return f, true
}

// typeName returns a scalar type as it is, and a message with its package.
func typeName(pkg, name string) string {
	switch name {
	case "string", "bytes", "bool", "int32", "int64", "uint32", "uint64", "float", "double":
		return name
	}
	name = strings.TrimPrefix(name, ".")
	if strings.Contains(name, ".") {
		return shortName(name)
	}
	return pkg + "." + name
}

// shortName shortens the beginning of a package's name.
func shortName(name string) string {
	for _, p := range [][2]string{
		{"k8s.io.apimachinery.pkg.apis.", ""},
		{"k8s.io.apimachinery.pkg.", ""},
		{"k8s.io.apiextensions_api.pkg.apis.", ""},
		{"k8s.io.apiextensions_apiserver.pkg.apis.", ""},
		{"k8s.io.kube_aggregator.pkg.apis.", ""},
		{"k8s.io.api.", ""},
		{"github.com.openshift.api.", "openshift."},
	} {
		if rest, ok := strings.CutPrefix(name, p[0]); ok {
			return p[1] + rest
		}
	}
	return name
}
