package describe

import (
	"cmp"

	"github.com/etcdkit/etcdkit/objects"
)

func (p *page) addPod() {
	p.addCells("status", "ready")
	p.dropDefaults("status.phase=" + textAt(p.cells, "status"))
	p.add("Phase", p.take("status.phase"))
	p.add("Reason", p.take("status.reason"))
	p.add("Message", p.take("status.message"))
	p.add("Node", cmp.Or(join("/", p.takeText("spec.nodeName"), p.takeText("status.hostIP")), none))
	p.add("IP", cmp.Or(join(", ", p.rest.Values("status.podIPs.ip")...), p.takeText("status.podIP")))
	p.add("Start Time", p.moment(p.takeText("status.startTime")))
	p.drop("status.podIPs", "status.hostIPs", "status.observedGeneration")
	p.addPodSpec()
}

// addPodSpec adds what Pods and their templates have in common.
func (p *page) addPodSpec() {
	p.add("Service Account", cmp.Or(p.takeText("spec.serviceAccountName"), p.takeText("spec.serviceAccount")))
	for _, kind := range []string{"initContainer", "container", "ephemeralContainer"} {
		p.add(titleOf(kind+"s"), p.takeContainers("spec."+kind+"s", "status."+kind+"Statuses"))
	}
	var volumes page
	for _, v := range itemsAt(p.rest, "spec.volumes") {
		volumes.add(textAt(v, "name"), cmp.Or(inline(without(v, "name")), none))
	}
	p.drop("spec.volumes")
	p.add("Volumes", volumes.shown)
	p.add("Node-Selectors", pairs(p.takeFields("spec.nodeSelector"), "="))
	p.add("Tolerations", p.takeLines("spec.tolerations", taintText))
	p.dropDefaults("spec.restartPolicy=Always", "spec.terminationGracePeriodSeconds=30", "spec.dnsPolicy=ClusterFirst", "spec.priority=0",
		"spec.schedulerName=default-scheduler", "spec.enableServiceLinks=true", "spec.preemptionPolicy=PreemptLowerPriority")
	p.addRest("spec", "status")
}

// takeContainers describes the containers of a list, each with its status.
func (p *page) takeContainers(specs, statuses string) (all objects.Fields) {
	for _, spec := range itemsAt(p.rest, specs) {
		c := &page{rest: spec, now: p.now}
		name := c.takeText("name")
		c.add("Image", c.take("image"))
		for _, status := range itemsAt(p.rest, statuses) {
			if textAt(status, "name") == name {
				c.addContainerStatus(status)
			}
		}
		c.addContainer()
		all = append(all, objects.Field{Name: name, Value: c.shown})
	}
	p.drop(specs, statuses)
	return all
}

func (p *page) addContainerStatus(status objects.Fields) {
	p.add("Image ID", status.Get("imageID"))
	p.add("Container ID", status.Get("containerID"))
	for _, field := range []string{"state", "lastState"} {
		for _, state := range fieldsAt(status, field) {
			details, _ := state.Value.(objects.Fields)
			p.add(titleOf(field), titleOf(state.Name))
			for _, name := range []string{"reason", "message", "exitCode", "signal"} {
				p.add("  "+titleOf(name), details.Get(name))
			}
			p.add("  Started", p.moment(textAt(details, "startedAt")))
			p.add("  Finished", p.moment(textAt(details, "finishedAt")))
		}
	}
	p.add("Ready", titleOf(textAt(status, "ready")))
	p.add("Restart Count", status.Get("restartCount"))
}

func (p *page) addContainer() {
	p.add("Ports", p.takeLines("ports", func(port objects.Fields) string {
		return portText(port, "containerPort") + around(", host port ", textAt(port, "hostPort"), "")
	}))
	p.add("Command", p.take("command"))
	p.add("Args", p.take("args"))
	p.add("Requests", inline(p.take("resources.requests")))
	p.add("Limits", inline(p.take("resources.limits")))
	for _, kind := range []string{"liveness", "readiness", "startup"} {
		p.add(titleOf(kind), probeText(p.takePart(kind+"Probe")))
	}
	p.add("Environment", append(p.takeLines("envFrom", variablesText), p.takeLines("env", variableText)...))
	p.add("Mounts", p.takeLines("volumeMounts", mountText))
	p.dropDefaults("terminationMessagePath=/dev/termination-log", "terminationMessagePolicy=File", "imagePullPolicy=IfNotPresent")
	p.addRest()
}

func portText(port objects.Fields, number string) string {
	return join("/", textAt(port, number), textAt(port, "protocol")) + around(" (", textAt(port, "name"), ")")
}

func probeText(probe *page) string {
	timing := join(" ", around("delay=", probe.takeText("initialDelaySeconds"), "s"), around("timeout=", probe.takeText("timeoutSeconds"), "s"),
		around("period=", probe.takeText("periodSeconds"), "s"), around("failures=", probe.takeText("failureThreshold"), ""))
	probe.dropDefaults("successThreshold=1", "httpGet.scheme=HTTP")
	return join(" ", inline(probe.rest), timing)
}

// variablesText names the object whose entries become variables. It does not read that object.
func variablesText(from objects.Fields) string {
	return "all keys of " + around("ConfigMap ", textAt(from, "configMapRef.name"), "") + around("Secret ", textAt(from, "secretRef.name"), "") +
		around(", with prefix ", textAt(from, "prefix"), "")
}

func variableText(variable objects.Fields) string {
	from := fieldsAt(variable, "valueFrom")
	source := cmp.Or(textAt(from, "fieldRef.fieldPath"),
		around("key ", textAt(from, "secretKeyRef.key"), " of Secret "+textAt(from, "secretKeyRef.name")),
		around("key ", textAt(from, "configMapKeyRef.key"), " of ConfigMap "+textAt(from, "configMapKeyRef.name")), inline(from))
	return textAt(variable, "name") + "=" + textAt(variable, "value") + around("<", source, ">")
}

func mountText(fields objects.Fields) string {
	mount, mode := page{rest: fields}, "rw"
	if mount.take("readOnly") == true {
		mode = "ro"
	}
	text := mount.takeText("mountPath") + " from " + mount.takeText("name")
	return text + " (" + join(", ", mode, inline(mount.rest)) + ")"
}

// taintText returns a taint or a toleration in the form KEY=VALUE:EFFECT.
func taintText(t objects.Fields) string {
	return join(" ", join("=", textAt(t, "key"), textAt(t, "value"))+around(":", textAt(t, "effect"), ""),
		around("op=", textAt(t, "operator"), ""), around("for ", textAt(t, "tolerationSeconds"), "s"))
}
