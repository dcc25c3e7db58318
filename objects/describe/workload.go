package describe

import (
	"cmp"
	"strconv"

	"github.com/etcdkit/etcdkit/objects"
	"github.com/etcdkit/etcdkit/objects/columns"
)

func (p *page) addReplicas() {
	count := func(path string) string { return cmp.Or(p.takeText(path), "0") }
	p.add("Replicas", join(" | ", count("spec.replicas")+" desired", around("", p.takeText("status.updatedReplicas"), " updated"),
		count("status.replicas")+" total", count("status.readyReplicas")+" ready", count("status.availableReplicas")+" available",
		around("", p.takeText("status.unavailableReplicas"), " unavailable")))
	p.drop("status.fullyLabeledReplicas")
}

// addWorkload adds an object that creates Pods from the template at a path.
func (p *page) addWorkload(path string) {
	p.add("Selector", columns.SelectorText(p.takeFields("spec.selector")))
	for _, strategy := range []string{"spec.strategy", "spec.updateStrategy"} {
		p.add("Strategy", p.takeText(strategy+".type")+around(" (", inline(p.take(strategy+".rollingUpdate")), ")"))
	}
	template := p.takePart(path)
	p.drop("status.observedGeneration", "spec.jobTemplate.metadata.creationTimestamp")
	p.dropDefaults("spec.revisionHistoryLimit=10", "spec.progressDeadlineSeconds=600", "status.terminatingReplicas=0")
	p.addRest("spec", "status")
	template.add("Labels", pairs(template.takeFields("metadata.labels"), "="))
	template.add("Annotations", pairs(template.takeFields("metadata.annotations"), ": "))
	template.drop("metadata")
	template.addPodSpec()
	p.add("Pod Template", template.shown)
}

func (p *page) addService() {
	p.add("Selector", cmp.Or(columns.SelectorText(p.takeFields("spec.selector")), none))
	p.add("Type", p.take("spec.type"))
	p.add("IP", cmp.Or(inline(p.take("spec.clusterIPs")), p.takeText("spec.clusterIP")))
	p.add("Load Balancer", inline(p.take("status.loadBalancer.ingress")))
	p.add("Ports", p.takeLines("spec.ports", func(port objects.Fields) string {
		return portText(port, "port") + around(", target port ", textAt(port, "targetPort"), "") + around(", node port ", textAt(port, "nodePort"), "")
	}))
	p.dropDefaults("spec.sessionAffinity=None", "spec.ipFamilyPolicy=SingleStack", "spec.internalTrafficPolicy=Cluster")
	p.addRest("spec", "status")
}

// sliceRows returns a row for each endpoint of an EndpointSlice.
func sliceRows(slice objects.Fields) (all []relative) {
	for _, e := range itemsAt(slice, "endpoints") {
		ready := cmp.Or(textAt(e, "conditions.ready"), "true")
		all = append(all, endpointRow(inline(e.Get("addresses")), ready, e, slice))
	}
	return all
}

// endpointsRows returns a row for each address of an Endpoints object.
func endpointsRows(endpoints objects.Fields) (all []relative) {
	for _, subset := range itemsAt(endpoints, "subsets") {
		for _, list := range []string{"addresses", "notReadyAddresses"} {
			for _, e := range itemsAt(subset, list) {
				all = append(all, endpointRow(textAt(e, "ip"), strconv.FormatBool(list == "addresses"), e, subset))
			}
		}
	}
	return all
}

func endpointRow(address, ready string, endpoint, group objects.Fields) relative {
	return relative{row: []string{
		address, join(",", group.Values("ports.port")...), titleOf(ready), textAt(endpoint, "targetRef.name"), textAt(endpoint, "nodeName"),
	}}
}
