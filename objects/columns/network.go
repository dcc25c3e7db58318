package columns

import (
	"cmp"
	"fmt"
	"net"
	"strings"

	"github.com/etcdkit/etcdkit/objects"
)

// ofNetwork returns the columns of resources that route traffic.
func ofNetwork(resource string) []Column {
	switch resource {
	case "services":
		return []Column{
			name(),
			{Title: "type", path: "spec.type"},
			{Title: "cluster-ip", missing: none, needs: []string{"spec.clusterIPs", "spec.clusterIP"}, cell: clusterIP},
			{
				Title: "external-ip", cell: externalIP,
				needs: []string{"spec.type", "spec.externalIPs", "spec.externalName", "status.loadBalancer.ingress"},
			},
			{Title: "port(s)", missing: none, needs: []string{"spec.ports"}, cell: servicePorts},
			age(), selectorColumn("selector", "spec.selector", true),
		}
	case "endpoints":
		return []Column{name(), {Title: "endpoints", missing: none, needs: []string{"subsets"}, cell: endpoints}, age()}
	case "endpointslices.discovery.k8s.io":
		return []Column{
			name(),
			{Title: "addresstype", path: "addressType"},
			{Title: "ports", missing: unset, needs: []string{"ports"}, cell: slicePorts},
			{Title: "endpoints", missing: unset, needs: []string{"endpoints.addresses"}, cell: func(r *Row) string {
				var all []string
				for _, endpoint := range itemsAt(r.fields, "endpoints") {
					all = append(all, textsAt(endpoint, "addresses")...)
				}
				return firstThree(all)
			}},
			age(),
		}
	}
	return nil
}

// ofIngress returns the columns of resources that admit traffic.
func ofIngress(resource string) []Column {
	switch resource {
	case "ingresses.networking.k8s.io":
		return []Column{
			name(),
			{Title: "class", path: "spec.ingressClassName", missing: none},
			{Title: "hosts", missing: "*", needs: []string{"spec.rules.host"}, cell: ingressHosts},
			{Title: "address", needs: []string{"status.loadBalancer.ingress"}, cell: loadBalancer},
			{Title: "ports", needs: []string{"spec.tls"}, cell: func(r *Row) string {
				if countAt(r.fields, "spec", "tls") > 0 {
					return "80, 443"
				}
				return "80"
			}},
			age(),
		}
	case "ingressclasses.networking.k8s.io":
		return []Column{
			defaultName("ingressclass.kubernetes.io/is-default-class"),
			{Title: "controller", path: "spec.controller"},
			{Title: "parameters", missing: none, needs: []string{"spec.parameters"}, cell: classParameters},
			age(),
		}
	case "networkpolicies.networking.k8s.io":
		return []Column{name(), selectorColumn("pod-selector", "spec.podSelector", false), age()}
	}
	return nil
}

func clusterIP(r *Row) string {
	for _, ip := range textsAt(r.fields, "spec", "clusterIPs") {
		return ip
	}
	return textAt(r.fields, "spec", "clusterIP") // of an object that an old API server wrote
}

func externalIP(r *Row) string {
	given := textsAt(r.fields, "spec", "externalIPs")
	switch textAt(r.fields, "spec", "type") {
	case "ClusterIP", "NodePort":
		return cmp.Or(strings.Join(given, ","), none)
	case "LoadBalancer":
		if balancer := loadBalancer(r); balancer != "" {
			given = append([]string{balancer}, given...)
		}
		return cmp.Or(strings.Join(given, ","), "<pending>")
	case "ExternalName":
		return textAt(r.fields, "spec", "externalName")
	}
	return unknown
}

// loadBalancer returns the addresses of a load balancer.
func loadBalancer(r *Row) string {
	var all []string
	for _, ingress := range itemsAt(r.fields, "status", "loadBalancer", "ingress") {
		all = append(all, cmp.Or(textAt(ingress, "ip"), textAt(ingress, "hostname")))
	}
	return sortedList(all)
}

func servicePorts(r *Row) string {
	var all []string
	for _, port := range itemsAt(r.fields, "spec", "ports") {
		text := fmt.Sprint(numberAt(port, "port"))
		if node := numberAt(port, "nodePort"); node > 0 {
			text += fmt.Sprintf(":%d", node)
		}
		all = append(all, text+"/"+textAt(port, "protocol"))
	}
	return strings.Join(all, ",")
}

// endpoints returns the addresses of an Endpoints object, each with every port.
func endpoints(r *Row) string {
	var all []string
	for _, subset := range itemsAt(r.fields, "subsets") {
		addresses, ports := itemsAt(subset, "addresses"), itemsAt(subset, "ports")
		if len(ports) == 0 { // a headless service may have none
			for _, address := range addresses {
				all = append(all, textAt(address, "ip"))
			}
		}
		for _, port := range ports {
			for _, address := range addresses {
				all = append(all, net.JoinHostPort(textAt(address, "ip"), textAt(port, "port")))
			}
		}
	}
	return firstThree(all)
}

func slicePorts(r *Row) string {
	var all []string
	for _, port := range itemsAt(r.fields, "ports") {
		text := textAt(port, "port")
		if text == "" {
			text = textAt(port, "name")
		}
		if port.Get("port") == nil && port.Get("name") == nil {
			text = "*" // all ports
		}
		all = append(all, text)
	}
	return firstThree(all)
}

func ingressHosts(r *Row) string {
	var all []string
	rules := itemsAt(r.fields, "spec", "rules")
	for _, rule := range rules {
		if host := textAt(rule, "host"); host != "" {
			all = append(all, host)
		}
	}
	return firstThree(all)
}

func classParameters(r *Row) string {
	p, _ := r.fields.Get("spec", "parameters").(objects.Fields)
	if p == nil {
		return ""
	}
	kind := textAt(p, "kind")
	if group := textAt(p, "apiGroup"); group != "" {
		kind += "." + group
	}
	return kind + "/" + textAt(p, "name")
}
