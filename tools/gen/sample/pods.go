package main

import (
	"fmt"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// addPods stores the pods of a replica set with their events.
func (c *cluster) addPods(a app, set *appsv1.ReplicaSet, age time.Duration) {
	for range *set.Spec.Replicas {
		c.pods++
		node := nodes()[1+c.pods%2]
		pod := &corev1.Pod{ObjectMeta: c.meta(a.namespace, set.Name+"-"+c.suffix(5), age)}
		pod.GenerateName, pod.Labels = set.Name+"-", set.Spec.Template.Labels
		pod.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(set, appsv1.SchemeGroupVersion.WithKind("ReplicaSet"))}
		pod.Spec = *set.Spec.Template.Spec.DeepCopy()
		wrote(pod, "kube-controller-manager", "", ago(age))
		pod.Spec.NodeName = node
		pod.Status = a.podStatus(pod, node, fmt.Sprintf("10.244.%d.%d", 1+c.pods%2, 2+c.pods), age)
		wrote(pod, "kubelet", "status", ago(age-15*time.Second))
		c.store("pods", pod)
		c.addEvents(a, pod)
	}
}

func (a app) podStatus(pod *corev1.Pod, node, ip string, age time.Duration) corev1.PodStatus {
	started, isStarted := ago(age), !a.broken
	s := corev1.PodStatus{
		Phase: corev1.PodRunning, HostIP: nodeIP(node), HostIPs: []corev1.HostIP{{IP: nodeIP(node)}},
		PodIP: ip, PodIPs: []corev1.PodIP{{IP: ip}}, StartTime: &started, QOSClass: corev1.PodQOSBestEffort,
	}
	container := corev1.ContainerStatus{Name: a.name, Image: pod.Spec.Containers[0].Image, Ready: !a.broken, Started: &isStarted}
	ready := corev1.ConditionTrue
	if a.broken {
		ready = corev1.ConditionFalse
		container.RestartCount = 812
		container.State.Waiting = &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff", Message: "back-off 5m0s restarting failed container"}
		container.LastTerminationState.Terminated = &corev1.ContainerStateTerminated{ExitCode: 1, Reason: "Error", StartedAt: ago(4 * time.Minute), FinishedAt: ago(4 * time.Minute)}
	} else {
		container.State.Running = &corev1.ContainerStateRunning{StartedAt: started}
	}
	s.ContainerStatuses = []corev1.ContainerStatus{container}
	for _, condition := range []corev1.PodConditionType{corev1.PodScheduled, corev1.PodInitialized, corev1.ContainersReady, corev1.PodReady} {
		status := corev1.ConditionTrue
		if condition == corev1.ContainersReady || condition == corev1.PodReady {
			status = ready
		}
		s.Conditions = append(s.Conditions, corev1.PodCondition{Type: condition, Status: status, LastTransitionTime: started})
	}
	return s
}

// addEvents stores the events of the last hour, after which an API server deletes them.
func (c *cluster) addEvents(a app, pod *corev1.Pod) {
	if !a.broken && c.pods%3 > 0 {
		return
	}
	name, image := a.name, pod.Spec.Containers[0].Image
	c.event(pod, "Pulled", corev1.EventTypeNormal, fmt.Sprintf("Container image %q already present on machine", image), 48*time.Minute, 1)
	c.event(pod, "Created", corev1.EventTypeNormal, "Created container: "+name, 48*time.Minute, 1)
	c.event(pod, "Started", corev1.EventTypeNormal, "Started container "+name, 48*time.Minute, 1)
	if a.broken {
		c.event(pod, "BackOff", corev1.EventTypeWarning, "Back-off restarting failed container "+name+" in pod "+pod.Name, time.Minute, 18734)
	}
}

func (c *cluster) event(pod *corev1.Pod, reason, kind, message string, age time.Duration, count int32) {
	e := &corev1.Event{ObjectMeta: c.meta(pod.Namespace, fmt.Sprintf("%s.%016x", pod.Name, c.random.Int64()), age)}
	e.InvolvedObject = corev1.ObjectReference{Kind: "Pod", APIVersion: "v1", Namespace: pod.Namespace, Name: pod.Name, UID: pod.UID}
	e.Reason, e.Type, e.Message, e.Count = reason, kind, message, count
	e.Source = corev1.EventSource{Component: "kubelet", Host: pod.Spec.NodeName}
	e.ReportingController, e.ReportingInstance = "kubelet", pod.Spec.NodeName
	e.FirstTimestamp, e.LastTimestamp = ago(age), ago(age)
	wrote(e, "kubelet", "", ago(age))
	c.store("events", e)
}
