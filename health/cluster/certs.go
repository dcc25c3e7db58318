package cluster

import "time"

// Certificate is a certificate in use at a URL.
type Certificate struct {
	URL      string    `json:"url"`
	Use      string    `json:"use"` // server, peer, client
	Subject  string    `json:"subject"`
	NotAfter time.Time `json:"notAfter"`
	Issuer   string    `json:"issuer"`

	WrongHost  string `json:"-"` // the hosts that it names, if not that of the URL
	LacksUsage string `json:"-"` // that a peer needs
	Authority  string `json:"-"` // identifies the key of the issuer; "" if it is self-signed
}

// The uses of the caller's own certificate, and of one at a peer URL.
const (
	CertClient = "client"
	CertPeer   = "peer"
)

// IsAutomatic reports whether etcd has created the certificate because of --peer-auto-tls.
func (c Certificate) IsAutomatic() bool {
	const subject = "O=etcd"
	return c.Use == CertPeer && c.Subject == subject && c.Issuer == subject && c.Authority == ""
}
