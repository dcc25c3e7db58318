package kubeadm

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"path"
	"strings"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/etcdkit/etcdkit/internal/output"
)

// apiClient is the administrator's client of this node's API server. It uses neither the load balancer nor a proxy.
type apiClient struct {
	client  *http.Client
	address string
}

func (c *ControlPlane) dialAPI() (*apiClient, error) {
	const file = home + "/admin.conf"
	raw, err := c.read(file)
	if err != nil {
		return nil, err
	}
	var kubeconfig struct {
		Users []struct{ User map[string][]byte }
	}
	if yaml.Unmarshal(raw, &kubeconfig) != nil || len(kubeconfig.Users) == 0 { // the error can quote the key
		return nil, fmt.Errorf("%s is not as kubeadm has written it", file)
	}
	user := kubeconfig.Users[0].User
	pair, err := tls.X509KeyPair(user["client-certificate-data"], user["client-key-data"])
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	ca, err := c.read(path.Join(c.config.CertificatesDir, "ca.crt"))
	if err != nil {
		return nil, err
	}
	config := &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}
	config.RootCAs.AppendCertsFromPEM(ca)
	return &apiClient{&http.Client{Transport: &http.Transport{TLSClientConfig: config}, Timeout: time.Minute}, c.apiAddress()}, nil
}

// send sends a request for a path below the namespaces. It reads only the answer to a failed one.
func (a *apiClient) send(ctx context.Context, method, path, body string) error {
	request, err := http.NewRequestWithContext(ctx, method, "https://"+a.address+"/api/v1/namespaces/"+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := a.client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode < http.StatusMultipleChoices {
		return nil
	}
	var status struct{ Message string }
	_ = json.NewDecoder(io.LimitReader(response.Body, largestFile)).Decode(&status) // the code says enough
	return fmt.Errorf("%s: %s", response.Status, output.Printable(status.Message))
}
