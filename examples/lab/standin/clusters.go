package main

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"path"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"gopkg.in/yaml.v3"
)

// servedClusters are the clusters that etcd had when the server started. Kuboard's nginx has a port for each cluster, and no source
// says that a running replica adds one after an import by file.
var servedClusters = map[string]bool{}

func loadClusters(etcd *etcd) error {
	answer, err := etcd.do(clientv3.OpGet("/kind/KubernetesCluster/", clientv3.WithPrefix(), clientv3.WithKeysOnly()))
	if err != nil {
		return err
	}
	for _, entry := range answer.Get().Kvs {
		servedClusters[path.Base(string(entry.Key))] = true
	}
	return nil
}

// serveClusters answers /k8s-api/CLUSTER/PATH?account=NAME with the status that the apiserver gives this account, or with 502.
// The stand-in has no sessions, so it never passes on the content.
func serveClusters(etcd *etcd) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		cluster, resource, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/k8s-api/"), "/")
		status, err := askApiserver(etcd, cluster, r.URL.Query().Get("account"), resource)
		if err != nil {
			http.Error(w, "STAND-IN for Kuboard: "+err.Error(), http.StatusBadGateway)
			return
		}
		w.WriteHeader(status)
	}
}

func askApiserver(etcd *etcd, name, account, resource string) (int, error) {
	if !servedClusters[name] {
		return 0, errors.New("this replica started before the cluster was imported")
	}
	cluster, clusterErr := storedObject(etcd, objectKey("KubernetesCluster", name, name))
	login, loginErr := storedObject(etcd, objectKey("KubernetesClusterToken", name, account))
	if err := firstError(clusterErr, loginErr); err != nil {
		return 0, err
	}
	if err := cluster.checkKeyPair(); err != nil {
		return 0, fmt.Errorf("the kubeconfig has no client certificate: %w", err)
	}
	token, err := base64.StdEncoding.DecodeString(login.Spec.Token)
	if err != nil {
		return 0, fmt.Errorf("the token is not in Base64: %w", err)
	}
	server, _, _ := strings.Cut(cluster.Spec.Kubeserver, ",")
	request, err := http.NewRequest(http.MethodGet, server+"/"+resource, nil)
	if err != nil {
		return 0, err
	}
	request.Header.Set("Authorization", "Bearer "+string(token))
	settings, err := cluster.tlsSettings()
	if err != nil {
		return 0, err
	}
	transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: settings}
	response, err := (&http.Client{Transport: transport, Timeout: 10 * time.Second}).Do(request)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	return response.StatusCode, nil
}

func storedObject(etcd *etcd, key string) (*object, error) {
	value, err := etcd.get(key)
	if err != nil {
		return nil, err
	}
	if value == nil {
		return nil, fmt.Errorf("etcd has no key %s", key)
	}
	stored := &object{}
	return stored, yaml.Unmarshal(value, stored)
}

// tlsSettings verifies the apiserver with the kubeconfig's CA, or with the system's CAs if it has none. That kubeDisableTls turns
// this off is assumed from the field's name.
func (o *object) tlsSettings() (*tls.Config, error) {
	encoded := o.Spec.KubeconfigObj.Cluster.Authority
	if o.Spec.KubeDisableTLS || encoded == "" {
		return &tls.Config{InsecureSkipVerify: o.Spec.KubeDisableTLS}, nil
	}
	authority, err := base64.StdEncoding.DecodeString(encoded)
	roots := x509.NewCertPool()
	if err != nil || !roots.AppendCertsFromPEM(authority) {
		return nil, errors.New("certificate-authority-data has no certificate")
	}
	return &tls.Config{RootCAs: roots}, nil
}

// checkKeyPair fails for a kubeconfig with only a token, as Kuboard's web page does (eip-work/kuboard-press, issue 304).
func (o *object) checkKeyPair() error {
	user := o.Spec.KubeconfigObj.User
	certificate, certificateErr := base64.StdEncoding.DecodeString(user["client-certificate-data"])
	key, keyErr := base64.StdEncoding.DecodeString(user["client-key-data"])
	_, err := tls.X509KeyPair(certificate, key)
	return firstError(certificateErr, keyErr, err)
}
