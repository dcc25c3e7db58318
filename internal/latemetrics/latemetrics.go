// Package latemetrics postpones the registration of Prometheus' metrics. etcd's
// packages register more than a hundred while the program starts, and each registration
// starts a goroutine and waits for it. Only a server in this process uses them.
package latemetrics

import (
	"strconv"
	"strings"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
)

// early receives what is registered before Register. The package is initialized before
// those of etcd, because Go sorts packages without open dependencies by import path.
var early = collect() //nolint:gochecknoglobals // nothing else runs before the packages of etcd

type collector struct {
	prometheus.Registerer // the real one
	once                  sync.Once
	pending, optional     []prometheus.Collector
}

func collect() *collector {
	c := &collector{Registerer: prometheus.DefaultRegisterer}
	prometheus.DefaultRegisterer = c
	return c
}

// Register implements prometheus.Registerer. If there is such a metric already, this one
// is left out later, without an error.
func (c *collector) Register(one prometheus.Collector) error {
	c.optional = append(c.optional, one)
	return nil
}

// MustRegister implements prometheus.Registerer.
func (c *collector) MustRegister(all ...prometheus.Collector) { c.pending = append(c.pending, all...) }

// Register registers the metrics. It must be called before a server starts in this
// process.
func Register() {
	early.once.Do(func() {
		prometheus.DefaultRegisterer = early.Registerer
		prometheus.MustRegister(early.pending...)
		for _, one := range early.optional {
			_ = prometheus.Register(one)
		}
	})
}

// Histogram returns the histogram that a package has registered under name while the program started, or nil.
func Histogram(name string) prometheus.Histogram {
	for _, one := range early.pending {
		if h, ok := one.(prometheus.Histogram); ok && strings.Contains(h.Desc().String(), strconv.Quote(name)) {
			return h
		}
	}
	return nil
}
