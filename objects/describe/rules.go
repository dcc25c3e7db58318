package describe

import (
	"cmp"
	"strings"
)

// addRole adds the rules of a Role or a ClusterRole as a table.
func (p *page) addRole() {
	t := Table{Header: []string{"resource", "names", "verbs"}}
	for _, rule := range itemsAt(p.rest, "rules") {
		targets := rule.Values("nonResourceURLs")
		for _, group := range rule.Values("apiGroups") {
			for _, name := range rule.Values("resources") {
				resource, subresource, _ := strings.Cut(name, "/")
				targets = append(targets, join("/", join(".", resource, group), subresource))
			}
		}
		for _, target := range targets {
			t.Rows = append(t.Rows, []string{target, inline(rule.Get("resourceNames")), inline(rule.Get("verbs"))})
		}
	}
	if t.Rows != nil {
		p.drop("rules")
		p.add("Rules", t)
	}
}

// addIngress adds an Ingress, with its rules as a table.
func (p *page) addIngress() {
	p.add("Address", inline(p.take("status.loadBalancer.ingress")))
	t := Table{Header: []string{"host", "path", "type", "backend"}}
	for _, rule := range itemsAt(p.rest, "spec.rules") {
		host, paths := cmp.Or(textAt(rule, "host"), "*"), itemsAt(rule, "http.paths")
		if len(paths) == 0 {
			t.Rows = append(t.Rows, []string{host, "", "", "<default>"})
		}
		for _, path := range paths {
			service := fieldsAt(path, "backend.service")
			backend := join(":", textAt(service, "name"), textAt(service, "port.name"), textAt(service, "port.number"))
			t.Rows = append(t.Rows, []string{host, textAt(path, "path"), textAt(path, "pathType"), cmp.Or(backend, inline(path.Get("backend")))})
		}
	}
	if t.Rows != nil {
		p.drop("spec.rules")
		p.add("Rules", t)
	}
	p.add("TLS", p.take("spec.tls"))
	p.addRest("spec", "status")
}
