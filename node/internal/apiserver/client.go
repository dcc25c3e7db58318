// Package apiserver talks to the API servers of Kubernetes. It also finds out whether one works: whether it answers at an
// address, whether it is ready, and whether its encryption configuration opens the stored Secrets.
package apiserver

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"
)

// AdminFile is the kubeconfig file of the administrator on a node of kubeadm.
const AdminFile = "/etc/kubernetes/admin.conf"

// keptConnections is the number of idle connections to one API server that a Client keeps.
const keptConnections = 8

// Client sends requests to any API server of one cluster. It uses no proxy, follows no redirection, and keeps its
// connections until Close.
type Client struct {
	transport *http.Transport
	timeout   time.Duration // of one request; with 0, only its context ends it
}

func newClient(config *tls.Config, timeout time.Duration) *Client {
	return &Client{transport: &http.Transport{TLSClientConfig: config, MaxIdleConnsPerHost: keptConnections}, timeout: timeout}
}

// NewAdminClient returns the client of the user in AdminFile, which trusts the authorities in caFile. timeout limits each request.
func NewAdminClient(read func(file string) ([]byte, error), caFile string, timeout time.Duration) (*Client, error) {
	admin, err := ReadUser(AdminFile, read)
	if err != nil {
		return nil, err
	}
	ca, err := read(caFile)
	if err != nil {
		return nil, fmt.Errorf("read the CA of the API servers: %w", err)
	}
	config := &tls.Config{Certificates: []tls.Certificate{admin.Certificate}, RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}
	config.RootCAs.AppendCertsFromPEM(ca)
	return newClient(config, timeout), nil
}

// Close closes the connections.
func (c *Client) Close() { c.transport.CloseIdleConnections() }

// Request is one request of a Client.
type Request struct {
	Method, Path string
	Accept       string // "" accepts anything
	Body         any    // sent as JSON, or as a merge patch; can be nil
}

// Do sends a request to the API server at an address. It passes a successful answer to read, which can be nil.
func (c *Client) Do(ctx context.Context, address string, r Request, read func(io.Reader) error) error {
	if c.timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, c.timeout)
		defer cancel()
	}
	response, err := c.roundTrip(ctx, address, r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if err := failureIn(response); err != nil {
		return err
	}
	if read != nil {
		err = read(response.Body)
	}
	_, _ = io.Copy(io.Discard, response.Body) // only so that the connection can be used again
	return err
}

func (c *Client) roundTrip(ctx context.Context, address string, r Request) (*http.Response, error) {
	var body bytes.Buffer
	if r.Body != nil {
		if err := json.NewEncoder(&body).Encode(r.Body); err != nil {
			return nil, err
		}
	}
	request, err := http.NewRequestWithContext(ctx, r.Method, "https://"+address+r.Path, &body)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", "application/json")
	if r.Method == http.MethodPatch {
		request.Header.Set("Content-Type", "application/merge-patch+json")
	}
	if r.Accept != "" {
		request.Header.Set("Accept", r.Accept)
	}
	return c.transport.RoundTrip(request)
}

// Get decodes the JSON at a path into answer, or discards it if answer is nil.
func (c *Client) Get(ctx context.Context, address, path string, answer any) error {
	var read func(io.Reader) error
	if answer != nil {
		read = Into(answer)
	}
	return c.Do(ctx, address, Request{Method: http.MethodGet, Path: path}, read)
}

// Into returns a reader for Do that decodes JSON.
func Into(answer any) func(io.Reader) error {
	return func(body io.Reader) error {
		if err := json.NewDecoder(body).Decode(answer); err != nil {
			return fmt.Errorf("read the answer: %w", err)
		}
		return nil
	}
}
