package columns

import (
	"fmt"
	"time"

	"github.com/etcdkit/etcdkit/objects"
)

// podState is what the columns of a Pod say about its containers.
type podState struct {
	status      string
	ready       int
	containers  int // that can be ready
	restarts    int64
	lastRestart time.Time
}

func podColumns() []Column {
	state := []string{
		"spec.containers.name", "spec.initContainers.name", "spec.initContainers.restartPolicy",
		"status.phase", "status.reason", "status.conditions.type", "status.conditions.status", "status.conditions.reason",
	}
	for _, list := range []string{"status.containerStatuses.", "status.initContainerStatuses."} {
		for _, field := range []string{
			"name", "ready", "started", "restartCount", "state.running", "state.waiting.reason", "state.terminated.exitCode",
			"state.terminated.signal", "state.terminated.reason", "lastState.terminated.finishedAt",
		} {
			state = append(state, list+field)
		}
	}
	return []Column{
		name(),
		{Title: "ready", needs: state, cell: func(r *Row) string { return fmt.Sprintf("%d/%d", r.podState().ready, r.podState().containers) }},
		{Title: "status", cell: func(r *Row) string { return r.podState().status }},
		{Title: "restarts", cell: restarts},
		age(),
		{Title: "ip", Wide: true, missing: none, needs: []string{"status.podIPs"}, cell: func(r *Row) string {
			for _, ip := range itemsAt(r.fields, "status", "podIPs") {
				return textAt(ip, "ip")
			}
			return ""
		}},
		{Title: "node", Wide: true, path: "spec.nodeName", missing: none},
		{Title: "nominated node", Wide: true, path: "status.nominatedNodeName", missing: none},
		{Title: "readiness gates", Wide: true, missing: none, needs: []string{"spec.readinessGates"}, cell: readinessGates},
	}
}

// restarts returns how often the containers have restarted, and when.
func restarts(r *Row) string {
	p := r.podState()
	if p.restarts > 0 && !p.lastRestart.IsZero() {
		return fmt.Sprintf("%d (%s ago)", p.restarts, r.since(p.lastRestart))
	}
	return fmt.Sprint(p.restarts)
}

func readinessGates(r *Row) string {
	gates, open := itemsAt(r.fields, "spec", "readinessGates"), 0
	for _, gate := range gates {
		if r.isTrue(textAt(gate, "conditionType")) {
			open++
		}
	}
	if len(gates) == 0 {
		return ""
	}
	return fmt.Sprintf("%d/%d", open, len(gates))
}

// podState returns the state of a Pod. Like kubectl, it says why the Pod does not run: what
// the first unfinished init container waits for, or what the first container waits for or
// how it ended.
func (r *Row) podState() *podState {
	if r.pod != nil {
		return r.pod
	}
	p := &podState{containers: countAt(r.fields, "spec", "containers"), status: textAt(r.fields, "status", "phase")}
	r.pod = p
	reason := textAt(r.fields, "status", "reason")
	if reason != "" {
		p.status = reason
	}
	for _, c := range itemsAt(r.fields, "status", "conditions") {
		if textAt(c, "type") == "PodScheduled" && textAt(c, "reason") == "SchedulingGated" {
			p.status = "SchedulingGated"
		}
	}
	if sidecars, finished := p.addInitContainers(r); finished || r.isTrue("Initialized") {
		p.restarts, p.lastRestart = sidecars.restarts, sidecars.lastRestart
		p.addContainers(r)
	}
	switch phase := textAt(r.fields, "status", "phase"); {
	case r.Meta.Deleted.IsZero():
	case reason == "NodeLost":
		p.status = "Unknown"
	case phase != "Succeeded" && phase != "Failed":
		p.status = "Terminating"
	}
	return p
}

// addInitContainers adds the init containers. finished is false if one of them has not
// finished: its state is that of the Pod then. sidecars has the restarts of the init
// containers that run on beside the others.
func (p *podState) addInitContainers(r *Row) (sidecars podState, finished bool) {
	runsOn := make(map[string]bool)
	declared := itemsAt(r.fields, "spec", "initContainers")
	for _, c := range declared {
		if textAt(c, "restartPolicy") == "Always" {
			runsOn[textAt(c, "name")] = true
			p.containers++
		}
	}
	for i, c := range itemsAt(r.fields, "status", "initContainerStatuses") {
		isSidecar := runsOn[textAt(c, "name")]
		p.addRestarts(c)
		if isSidecar {
			sidecars.addRestarts(c)
		}
		ended, _ := c.Get("state", "terminated").(objects.Fields)
		waiting := textAt(c, "state", "waiting", "reason")
		switch {
		case ended != nil && numberAt(ended, "exitCode") == 0:
			continue
		case isSidecar && c.Get("started") == true:
			if c.Get("ready") == true {
				p.ready++
			}
			continue
		case ended != nil:
			p.status = "Init:" + ending(ended)
		case waiting != "" && waiting != "PodInitializing":
			p.status = "Init:" + waiting
		default:
			p.status = fmt.Sprintf("Init:%d/%d", i, len(declared))
		}
		return sidecars, false
	}
	return sidecars, true
}

// addContainers adds the containers. The first one that does not run decides the status.
func (p *podState) addContainers(r *Row) {
	running, failure := false, ""
	statuses := itemsAt(r.fields, "status", "containerStatuses")
	for i := range statuses {
		c := statuses[len(statuses)-1-i]
		p.addRestarts(c)
		ended, _ := c.Get("state", "terminated").(objects.Fields)
		waiting := textAt(c, "state", "waiting", "reason")
		switch {
		case waiting != "":
			p.status = waiting
		case ended != nil:
			p.status = ending(ended)
			if numberAt(ended, "exitCode") != 0 {
				failure = p.status
			}
		case c.Get("ready") == true && c.Get("state", "running") != nil:
			running = true
			p.ready++
		}
	}
	switch {
	case p.status != "Completed": // a container has ended, but others may run
	case running && r.isTrue("Ready"):
		p.status = "Running"
	case failure != "":
		p.status = failure
	case running:
		p.status = "NotReady"
	}
}

// addRestarts adds the restarts of a container.
func (p *podState) addRestarts(c objects.Fields) {
	p.restarts += numberAt(c, "restartCount")
	if at := timeAt(c, "lastState", "terminated", "finishedAt"); at.After(p.lastRestart) {
		p.lastRestart = at
	}
}

// ending says how a container ended.
func ending(ended objects.Fields) string {
	signal := numberAt(ended, "signal")
	switch reason := textAt(ended, "reason"); {
	case reason != "":
		return reason
	case signal != 0:
		return fmt.Sprintf("Signal:%d", signal)
	}
	return fmt.Sprintf("ExitCode:%d", numberAt(ended, "exitCode"))
}
