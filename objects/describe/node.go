package describe

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/etcdkit/etcdkit/objects"
)

func (p *page) addNode() {
	p.addCells("status", "roles")
	p.add("Taints", orNone(p.takeLines("spec.taints", taintText)))
	p.add("Unschedulable", p.take("spec.unschedulable") == true)
	p.add("Addresses", p.takeLines("status.addresses", func(a objects.Fields) string { return textAt(a, "type") + ": " + textAt(a, "address") }))
	p.add("Pod CIDR", cmp.Or(inline(p.take("spec.podCIDRs")), p.takeText("spec.podCIDR")))
	p.add("Capacity", p.take("status.capacity"))
	p.add("Allocatable", p.take("status.allocatable"))
	info := p.takePart("status.nodeInfo")
	info.addRest()
	p.add("System Info", info.shown)
	p.drop("status.images", "status.daemonEndpoints", "status.runtimeHandlers", "status.features")
	p.addRest("spec", "status")
}

// amounts are cores and bytes.
type amounts struct{ cpu, memory float64 }

// amountsOf returns the requests or the limits of a Pod.
func amountsOf(pod objects.Fields, kind string) amounts {
	return amounts{podAmount(pod, kind, "cpu"), podAmount(pod, kind, "memory")}
}

// podAmount returns the most that the containers of a Pod need at one time. Init containers run one after the
// other, except for sidecars, which keep running.
func podAmount(pod objects.Fields, kind, resource string) float64 {
	path := "resources." + kind + "." + resource
	var running, peak float64
	for _, c := range itemsAt(pod, "spec.initContainers") {
		amount := quantity(textAt(c, path))
		peak = max(peak, running+amount)
		if textAt(c, "restartPolicy") == "Always" {
			running += amount
		}
	}
	for _, c := range itemsAt(pod, "spec.containers") {
		running += quantity(textAt(c, path))
	}
	total := max(running, peak)
	if whole := textAt(pod, "spec."+path); whole != "" {
		total = quantity(whole)
	}
	if total == 0 && kind == "limits" {
		return 0
	}
	return total + quantity(textAt(pod, "spec.overhead."+resource))
}

// quantity returns the value of a text such as 250m or 2Gi, or 0 if it is invalid.
func quantity(text string) float64 {
	base, factor := 1000.0, 1.0
	if number, binary := strings.CutSuffix(text, "i"); binary {
		base, text = 1024, strings.Replace(number, "K", "k", 1)
	}
	for place, prefix := range "num kMGTPE" { // from nano to exa
		if number, ok := strings.CutSuffix(text, string(prefix)); ok {
			text, factor = number, math.Pow(base, float64(place-len("num")))
			break
		}
	}
	number, _ := strconv.ParseFloat(text, 64)
	return number * factor
}

func (a amounts) cpuText() string    { return fmt.Sprintf("%.0fm", a.cpu*1000) }
func (a amounts) memoryText() string { return fmt.Sprintf("%.0fMi", a.memory/(1<<20)) }

// nodePodRows returns what a Pod reserves on its Node, or nothing if it has ended.
func nodePodRows(pod objects.Fields) []relative {
	if phase := textAt(pod, "status.phase"); phase == "Succeeded" || phase == "Failed" {
		return nil
	}
	r := relative{requests: amountsOf(pod, "requests"), limits: amountsOf(pod, "limits")}
	r.row = []string{r.requests.cpuText(), r.requests.memoryText()}
	return []relative{r}
}

// allocated adds up the requests and limits of the Pods of a Node.
func allocated(pods []relative, allocatable objects.Fields) Table {
	var requests, limits amounts
	for _, pod := range pods {
		requests = amounts{requests.cpu + pod.requests.cpu, requests.memory + pod.requests.memory}
		limits = amounts{limits.cpu + pod.limits.cpu, limits.memory + pod.limits.memory}
	}
	share := func(amount float64, resource string) string {
		if all := quantity(textAt(allocatable, resource)); all > 0 {
			return fmt.Sprintf(" (%.0f%%)", 100*amount/all)
		}
		return ""
	}
	return Table{Header: []string{"resource", "requests", "limits"}, Rows: [][]string{
		{"cpu", requests.cpuText() + share(requests.cpu, "cpu"), limits.cpuText() + share(limits.cpu, "cpu")},
		{"memory", requests.memoryText() + share(requests.memory, "memory"), limits.memoryText() + share(limits.memory, "memory")},
	}}
}
