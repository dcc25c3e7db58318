package apiserver

import (
	"context"
	"crypto/tls"
	"net/http"
)

// Probe reports whether an API server answers at an address, ready or not, and returns its certificate. serverName
// selects the certificate, and can be "".
//
// An open port is no evidence. A load balancer without a backend accepts the connection, and then closes it or
// answers with an error of its own, such as 502 or 503.
func Probe(ctx context.Context, address, serverName string) (certificate []byte, answers bool) {
	// The API server of any cluster counts, and the request carries nothing.
	anonymous := newClient(&tls.Config{ServerName: serverName, InsecureSkipVerify: true}, 0)
	defer anonymous.Close()
	response, err := anonymous.roundTrip(ctx, address, Request{Method: http.MethodGet, Path: readyPath})
	if err != nil {
		return nil, false
	}
	defer response.Body.Close()
	switch response.StatusCode {
	case http.StatusOK, http.StatusUnauthorized, http.StatusForbidden, http.StatusTooManyRequests, http.StatusInternalServerError:
		return response.TLS.PeerCertificates[0].Raw, true
	}
	return nil, false
}
