package text

import (
	"bytes"
	"encoding/json"
	"fmt"

	"go.yaml.in/yaml/v3"
)

// jsonParser turns valid JSON into the nodes of YAML, with their lines.
type jsonParser struct {
	raw     []byte
	decoder *json.Decoder
	offset  int64 // up to which the lines are counted
	line    int
}

func newJSONParser(raw []byte) *jsonParser {
	decoder := json.NewDecoder(bytes.NewReader(raw))
	decoder.UseNumber()
	return &jsonParser{raw: raw, decoder: decoder, line: 1}
}

// value reads the next value, or the next key of an object.
func (p *jsonParser) value() *yaml.Node {
	token, _ := p.decoder.Token() // the text is valid
	end := p.decoder.InputOffset()
	p.line, p.offset = p.line+bytes.Count(p.raw[p.offset:end], []byte("\n")), end
	n := &yaml.Node{Kind: yaml.ScalarNode, Line: p.line}
	switch token := token.(type) {
	case json.Delim:
		n.Kind = yaml.SequenceNode
		if token == '{' {
			n.Kind = yaml.MappingNode
		}
		for p.decoder.More() {
			n.Content = append(n.Content, p.value())
		}
		_, _ = p.decoder.Token() // the closing bracket
	case string:
		n.Tag, n.Value = "!!str", token
	case nil:
		n.Tag = "!!null"
	default:
		n.Value = fmt.Sprint(token)
	}
	return n
}
