// Package schema describes the objects that Kubernetes stores in etcd as
// protobuf: the number and type of each field, and how the API server writes it
// as JSON. "make gen-kube" generates the description. The package does not
// decode objects; package objects does.
package schema

import (
	_ "embed"
	"fmt"
	"strconv"
	"strings"

	"github.com/klauspost/compress/zstd"
)

// packed is schema.txt, which explains its form, compressed with zstd.
//
//go:embed schema.txt.zst
var packed []byte

// Set finds messages. It parses a message when its fields are first used, so a
// program pays only for the kinds that it reads. A Set must not be used by
// several goroutines at the same time.
type Set struct {
	packages map[string]string // the text of each package, by name
	versions map[string]string // the name of the package of each API version
	messages map[string]*Message
}

// Message is the type of an object or of a part of it.
type Message struct {
	// Form says how the API server writes the message as JSON: "" as an object
	// with its fields, "items" as the list or map in its only field, else as the
	// Go type of this name does.
	Form   string
	name   string
	set    *Set
	body   string // the lines of the fields, until they are parsed
	fields []Field
}

// Field is a field of a message.
type Field struct {
	Number    int32
	Name      string // in JSON
	Embedded  bool   // its fields are written among those of the message
	OmitEmpty bool
	OmitZero  bool
	Removed   bool // only older versions of Kubernetes have it
	Pointer   bool // a pointer in Go, so it can be absent
	Repeated  bool
	Map       bool     // a map with strings as keys
	Scalar    string   // the protobuf type, or "" for a message
	Message   *Message // nil for a scalar
}

// New returns the set of all messages.
func New() *Set {
	s := &Set{packages: make(map[string]string), versions: make(map[string]string), messages: make(map[string]*Message)}
	for part := range strings.SplitSeq(unpack(), "\npackage ") {
		head, body, _ := strings.Cut(part, "\n")
		if name, version, ok := strings.Cut(head, " "); ok && head[0] != '#' {
			s.packages[name] = "\n" + body
			s.versions[version] = name
		}
	}
	return s
}

// unpack returns the text of the schema. It can only fail if the program was built
// from a damaged file, which a test would notice.
func unpack() string {
	dec, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1))
	if err != nil {
		panic(fmt.Sprintf("create a decoder: %v", err))
	}
	defer dec.Close()
	text, err := dec.DecodeAll(packed, nil)
	if err != nil {
		panic(fmt.Sprintf("unpack the schema of the Kubernetes objects: %v", err))
	}
	return string(text)
}

// Kind returns the message of a kind, or nil if it is unknown.
func (s *Set) Kind(apiVersion, kind string) *Message {
	pkg, ok := s.versions[apiVersion]
	if !ok {
		return nil
	}
	if m := s.Message(pkg + "." + kind); m != nil {
		return m
	}
	return s.Message("meta.v1." + kind) // such as Status, which every version has
}

// Message returns the message with this name, such as "core.v1.PodSpec", or nil.
func (s *Set) Message(name string) *Message {
	if m, ok := s.messages[name]; ok {
		return m
	}
	m := s.find(name)
	s.messages[name] = m
	return m
}

func (s *Set) find(name string) *Message {
	dot := strings.LastIndexByte(name, '.')
	if dot < 0 || dot+1 == len(name) || name[dot+1] < 'A' || name[dot+1] > 'Z' || strings.ContainsAny(name, " \n") {
		return nil
	}
	body := s.packages[name[:dot]]
	for _, end := range []string{"\n", " "} {
		_, after, ok := strings.Cut(body, "\n"+name[dot+1:]+end)
		if !ok {
			continue
		}
		m := &Message{name: name, set: s}
		if end == " " {
			m.Form, after, _ = strings.Cut(after, "\n")
		}
		m.body = after
		return m
	}
	return nil
}

// Fields returns the fields in the order in which the API server writes them.
func (m *Message) Fields() []Field {
	for m.body != "" {
		line, rest, _ := strings.Cut(m.body, "\n")
		if line == "" || line[0] < '0' || line[0] > '9' { // the next message
			break
		}
		m.fields = append(m.fields, m.parse(line))
		m.body = rest
	}
	m.body = ""
	return m.fields
}

// parse parses a line such as "3 replicas? *int32".
func (m *Message) parse(line string) Field {
	number, rest, _ := strings.Cut(line, " ")
	name, typ, _ := strings.Cut(rest, " ")
	n, _ := strconv.ParseInt(number, 10, 32)
	f := Field{Number: int32(n)}
	name, f.Removed = strings.CutSuffix(name, "~")
	name, f.OmitZero = strings.CutSuffix(name, "!")
	name, f.OmitEmpty = strings.CutSuffix(name, "?")
	f.Name, f.Embedded = name, name == "+"
	typ, f.Pointer = strings.CutPrefix(typ, "*")
	typ, f.Repeated = strings.CutPrefix(typ, "[]")
	typ, f.Map = strings.CutPrefix(typ, "map[string]")
	switch {
	case strings.Contains(typ, "."):
		f.Message = m.set.Message(typ)
	case typ[0] >= 'A' && typ[0] <= 'Z':
		f.Message = m.set.Message(m.name[:strings.LastIndexByte(m.name, '.')+1] + typ)
	default:
		f.Scalar = typ
	}
	return f
}
