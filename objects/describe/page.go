package describe

import (
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/objects"
)

// page moves the fields of an object, or of a part of it, into a description.
type page struct {
	rest  objects.Fields // not described yet
	shown objects.Fields
	cells objects.Fields // of the object's row in a table
	now   time.Time
}

// add adds a value, unless it is empty.
func (p *page) add(title string, value any) {
	empty := value == nil
	switch v := value.(type) {
	case string:
		empty = v == ""
	case Lines:
		empty = len(v) == 0
	case objects.Fields:
		empty = len(v) == 0
	case []any:
		var lines Lines
		for _, element := range v {
			lines = append(lines, textOf(element))
		}
		empty = len(v) == 0
		if !slices.Contains(lines, "") {
			value = lines
		}
	}
	if !empty {
		p.shown = append(p.shown, objects.Field{Name: title, Value: value})
	}
}

// take removes the value at a path from the rest, and returns it.
func (p *page) take(path string) any {
	names := strings.Split(path, ".")
	value := p.rest.Get(names...)
	p.rest = without(p.rest, names...)
	return value
}

func (p *page) takeText(path string) string { return textOf(p.take(path)) }

func (p *page) takeFields(path string) objects.Fields {
	fields, _ := p.take(path).(objects.Fields)
	return fields
}

// takeLines takes a list, and returns a line for each element.
func (p *page) takeLines(path string, line func(objects.Fields) string) (all Lines) {
	for _, item := range itemsAt(p.rest, path) {
		all = append(all, line(item))
	}
	p.drop(path)
	return all
}

// takePart takes the fields at a path for a page of their own.
func (p *page) takePart(path string) *page { return &page{rest: p.takeFields(path), now: p.now} }

func (p *page) drop(paths ...string) {
	for _, path := range paths {
		p.take(path)
	}
}

// dropDefaults drops the fields that have these values, each given as PATH=VALUE.
func (p *page) dropDefaults(defaults ...string) {
	for _, pair := range defaults {
		if path, value, _ := strings.Cut(pair, "="); textAt(p.rest, path) == value {
			p.drop(path)
		}
	}
}

// addCells adds cells of the object's row.
func (p *page) addCells(titles ...string) {
	for _, title := range titles {
		p.add(titleOf(title), p.cells.Get(title))
	}
}

// addRest adds the remaining fields. Those inside the named fields appear on the same level.
func (p *page) addRest(unwrapped ...string) {
	var all objects.Fields
	for _, name := range unwrapped {
		all = append(all, p.takeFields(name)...)
	}
	for _, f := range append(all, p.rest...) {
		p.add(titleOf(f.Name), f.Value)
	}
	p.rest = nil
}

// moment returns a time with its age.
func (p *page) moment(text string) string {
	t, err := time.Parse(time.RFC3339, text)
	if err != nil || t.After(p.now) {
		return text
	}
	return output.Time(t) + " (" + age(text, p.now) + " ago)"
}

func age(text string, now time.Time) string {
	t, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return "-"
	}
	return output.Age(now.Sub(t))
}

// titleOf returns "Host Network" for hostNetwork.
func titleOf(name string) string {
	var title []rune
	last := ' '
	for _, r := range name {
		if unicode.IsUpper(r) && unicode.IsLower(last) {
			title = append(title, ' ')
		} else if last == ' ' {
			r = unicode.ToUpper(r)
		}
		title, last = append(title, r), r
	}
	return strings.NewReplacer("Ip ", "IP ", "Dns ", "DNS ", "Os ", "OS ", "Qos ", "QoS ").Replace(string(title))
}

// without returns a copy of the fields without the one at a path, and without its parents if they become empty.
func without(fields objects.Fields, path ...string) (rest objects.Fields) {
	for _, f := range fields {
		if inner, ok := f.Value.(objects.Fields); f.Name == path[0] && (ok || len(path) == 1) {
			if len(path) == 1 {
				continue
			}
			inner = without(inner, path[1:]...)
			if len(inner) == 0 {
				continue
			}
			f.Value = inner
		}
		rest = append(rest, f)
	}
	return rest
}

// textOf returns a text, a number or a bool as text, and "" for other values.
func textOf(value any) string {
	switch value.(type) {
	case nil, objects.Fields, []any, []byte:
		return ""
	}
	return fmt.Sprint(value)
}

func textAt(f objects.Fields, path string) string { return textOf(f.Get(strings.Split(path, ".")...)) }

func fieldsAt(f objects.Fields, path string) objects.Fields {
	fields, _ := f.Get(strings.Split(path, ".")...).(objects.Fields)
	return fields
}

func itemsAt(f objects.Fields, path string) []objects.Fields {
	list, _ := f.Get(strings.Split(path, ".")...).([]any)
	items := make([]objects.Fields, len(list))
	for i, item := range list {
		items[i], _ = item.(objects.Fields)
	}
	return items
}

// pairs returns a line for each entry of a map.
func pairs(fields objects.Fields, separator string) (all Lines) {
	for _, f := range fields {
		all = append(all, f.Name+separator+textOf(f.Value))
	}
	return all
}

// inline returns a value on one line, such as "secret(secretName=tls)".
func inline(value any) string {
	var parts []string
	switch v := value.(type) {
	case objects.Fields:
		for _, f := range v {
			switch f.Value.(type) {
			case objects.Fields, []any:
				parts = append(parts, f.Name+around("(", inline(f.Value), ")"))
			default:
				parts = append(parts, around(f.Name+"=", textOf(f.Value), ""))
			}
		}
		return join(" ", parts...)
	case []any:
		for _, element := range v {
			parts = append(parts, inline(element))
		}
		return join(", ", parts...)
	}
	return textOf(value)
}

// join joins the texts that are not empty.
func join(separator string, texts ...string) string {
	return strings.Join(slices.DeleteFunc(texts, func(text string) bool { return text == "" }), separator)
}

// around puts a text between two others, unless it is empty.
func around(before, text, after string) string {
	if text == "" {
		return ""
	}
	return before + text + after
}

func orNone(lines Lines) Lines {
	if len(lines) == 0 {
		return Lines{none}
	}
	return lines
}
