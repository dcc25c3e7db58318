package main

import (
	"fmt"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// app is a program that runs in the cluster.
type app struct {
	namespace, name string
	images          []string // each is a rollout, the last one runs
	replicas        int32
	port            int32
	manager         string // the field manager that deploys it
	age             time.Duration
	broken          bool // its containers end after each start
	config          map[string]string
	secrets         []string // names of the Secrets besides that with the token
}

func apps() []app {
	const registry = "registry.example.com/"
	return []app{
		{"kube-system", "coredns", []string{"registry.k8s.io/coredns/coredns:v1.13.1"}, 2, 53, "kubeadm", clusterAge, false, map[string]string{"Corefile": ".:53 {\n    errors\n    kubernetes cluster.local\n    forward . /etc/resolv.conf\n    cache 30\n}\n"}, nil},
		{"kube-system", "metrics-server", []string{"registry.k8s.io/metrics-server/metrics-server:v0.8.0"}, 1, 4443, "helm", 80 * day, false, nil, []string{"metrics-server-tls"}},
		{"shop", "web", []string{registry + "shop/web:3.1.0", registry + "shop/web:3.2.0"}, 3, 8080, "kubectl", 60 * day, false, map[string]string{"THEME": "winter", "CART_URL": "http://cart:8080"}, []string{"web-tls", "web-session"}},
		{"shop", "cart", []string{registry + "shop/cart:1.9.4"}, 2, 8080, "kubectl", 60 * day, false, map[string]string{"TTL": "30m"}, []string{"cart-database"}},
		{"shop", "search", []string{registry + "shop/search:0.14.2"}, 2, 8080, "kubectl", 21 * day, false, map[string]string{"INDEX": "products"}, []string{"search-database"}},
		{"payments", "api", []string{registry + "payments/api:2.4.1", registry + "payments/api:2.5.0", registry + "payments/api:2.5.1"}, 3, 8443, "kubectl", 45 * day, false, map[string]string{"CURRENCIES": "EUR,USD", "TIMEOUT": "5s"}, []string{"api-tls", "api-database", "card-processor"}},
		{"payments", "ledger", []string{registry + "payments/ledger:7.0.3"}, 2, 8443, "kubectl", 45 * day, false, map[string]string{"BATCH": "200"}, []string{"ledger-database"}},
		{"payments", "fraud-check", []string{registry + "payments/fraud-check:0.9.0"}, 1, 8080, "kubectl", 3 * day, true, map[string]string{"MODEL": "v9"}, []string{"fraud-check-api"}},
		{"monitoring", "prometheus", []string{"quay.io/prometheus/prometheus:v3.5.0"}, 1, 9090, "helm", 75 * day, false, map[string]string{"prometheus.yml": "scrape_configs:\n- job_name: nodes\n"}, nil},
		{"monitoring", "grafana", []string{"docker.io/grafana/grafana:12.1.0"}, 1, 3000, "helm", 75 * day, false, nil, []string{"grafana-admin"}},
	}
}

// deploy stores an app with everything that belongs to it.
func (c *cluster) deploy(a app) {
	labels := map[string]string{"app": a.name}
	c.configure(a, labels)
	d := &appsv1.Deployment{ObjectMeta: c.meta(a.namespace, a.name, a.age)}
	d.Labels = labels
	limit, deadline, share := int32(10), int32(600), intstr.FromString("25%")
	d.Spec = appsv1.DeploymentSpec{
		Replicas: &a.replicas, Selector: &metav1.LabelSelector{MatchLabels: labels}, RevisionHistoryLimit: &limit, ProgressDeadlineSeconds: &deadline,
		Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels}},
		Strategy: appsv1.DeploymentStrategy{Type: appsv1.RollingUpdateDeploymentStrategyType, RollingUpdate: &appsv1.RollingUpdateDeployment{MaxUnavailable: &share, MaxSurge: &share}},
	}
	age := a.age
	for i, image := range a.images {
		d.Generation = int64(i + 1)
		d.Annotations = map[string]string{"deployment.kubernetes.io/revision": fmt.Sprint(i + 1)}
		d.Spec.Template.Spec = a.podSpec(image)
		wrote(d, a.manager, "", ago(age))
		c.store("deployments", d)
		running := a.replicas
		if i < len(a.images)-1 {
			running = 0
		}
		set := c.replicaSet(a, d, age, running)
		d.Status = a.deploymentStatus(d, set.Name, age)
		wrote(d, "kube-controller-manager", "status", ago(age-20*time.Second))
		c.store("deployments", d)
		if running > 0 {
			c.addPods(a, set, age)
		}
		age /= 6
	}
}

func (a app) podSpec(image string) corev1.PodSpec {
	grace := int64(30)
	return corev1.PodSpec{
		Containers: []corev1.Container{{
			Name: a.name, Image: image, ImagePullPolicy: corev1.PullIfNotPresent,
			Ports:                  []corev1.ContainerPort{{Name: "http", ContainerPort: a.port, Protocol: corev1.ProtocolTCP}},
			EnvFrom:                []corev1.EnvFromSource{{ConfigMapRef: &corev1.ConfigMapEnvSource{LocalObjectReference: corev1.LocalObjectReference{Name: a.name}}}},
			TerminationMessagePath: "/dev/termination-log", TerminationMessagePolicy: corev1.TerminationMessageReadFile,
		}},
		RestartPolicy: corev1.RestartPolicyAlways, DNSPolicy: corev1.DNSClusterFirst, SchedulerName: "default-scheduler",
		TerminationGracePeriodSeconds: &grace, SecurityContext: &corev1.PodSecurityContext{},
		ServiceAccountName: a.name, DeprecatedServiceAccount: a.name,
	}
}

func (a app) deploymentStatus(d *appsv1.Deployment, set string, age time.Duration) appsv1.DeploymentStatus {
	s := appsv1.DeploymentStatus{ObservedGeneration: d.Generation, Replicas: a.replicas, UpdatedReplicas: a.replicas}
	available := corev1.ConditionFalse
	if !a.broken {
		s.ReadyReplicas, s.AvailableReplicas, available = a.replicas, a.replicas, corev1.ConditionTrue
	} else {
		s.UnavailableReplicas = a.replicas
	}
	s.Conditions = []appsv1.DeploymentCondition{
		{Type: appsv1.DeploymentAvailable, Status: available, Reason: "MinimumReplicas", Message: "Deployment availability", LastUpdateTime: ago(age), LastTransitionTime: ago(a.age)},
		{Type: appsv1.DeploymentProgressing, Status: corev1.ConditionTrue, Reason: "NewReplicaSetAvailable", Message: fmt.Sprintf("ReplicaSet %q has successfully progressed.", set), LastUpdateTime: ago(age), LastTransitionTime: ago(a.age)},
	}
	return s
}

func (c *cluster) replicaSet(a app, d *appsv1.Deployment, age time.Duration, replicas int32) *appsv1.ReplicaSet {
	hash := c.suffix(10)
	labels := map[string]string{"app": a.name, "pod-template-hash": hash}
	set := &appsv1.ReplicaSet{ObjectMeta: c.meta(a.namespace, a.name+"-"+hash, age)}
	set.Labels, set.Annotations, set.Generation = labels, d.Annotations, 1
	set.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(d, appsv1.SchemeGroupVersion.WithKind("Deployment"))}
	set.Spec = appsv1.ReplicaSetSpec{Replicas: &replicas, Selector: &metav1.LabelSelector{MatchLabels: labels}, Template: *d.Spec.Template.DeepCopy()}
	set.Spec.Template.Labels = labels
	wrote(set, "kube-controller-manager", "", ago(age))
	set.Status = appsv1.ReplicaSetStatus{Replicas: replicas, FullyLabeledReplicas: replicas, ObservedGeneration: 1}
	if !a.broken {
		set.Status.ReadyReplicas, set.Status.AvailableReplicas = replicas, replicas
	}
	wrote(set, "kube-controller-manager", "status", ago(age-20*time.Second))
	c.store("replicasets", set)
	return set
}
