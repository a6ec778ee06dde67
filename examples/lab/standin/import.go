package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"os"

	"gopkg.in/yaml.v3"
)

// importFile is where Kuboard looks for clusters when it starts. The installer kuboard-spray writes it.
const importFile = "/init-etcd-scripts/import-cluster-once.yaml"

// crash is the name of a cluster with which the stand-in cannot start, as if Kuboard could not read the file.
const crash = "crash"

type object struct {
	Kind     string `yaml:"kind"`
	Metadata struct {
		Name    string `yaml:"name"`
		Cluster string `yaml:"cluster"`
	} `yaml:"metadata"`
	Spec struct {
		Type           string `yaml:"type"`
		ConnectionType string `yaml:"connectionType"`
		Kubeconfig     string `yaml:"kubeconfig"`
		KubeDisableTLS bool   `yaml:"kubeDisableTls"`
		Kubeserver     string `yaml:"kubeserver"`
		Token          string `yaml:"token"`
		KubeconfigObj  struct {
			Cluster struct {
				Authority string `yaml:"certificate-authority-data"`
			} `yaml:"cluster"`
			User map[string]string `yaml:"user"`
		} `yaml:"kubeconfigObj"`
	} `yaml:"spec"`
}

func objectKey(kind, cluster, name string) string {
	return fmt.Sprintf("/kind/%s/cluster/%s/%s", kind, cluster, name)
}

// importClusters applies the import file, and then serves the clusters that etcd has.
func importClusters(etcd *etcd) error {
	if err := applyImportFile(etcd); err != nil {
		return err
	}
	return loadClusters(etcd)
}

// applyImportFile stores the objects of the import file. Objects that exist are left alone.
func applyImportFile(etcd *etcd) error {
	file, err := os.Open(importFile)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	defer file.Close()
	for decoder := yaml.NewDecoder(file); ; {
		var node yaml.Node
		if err := decoder.Decode(&node); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			log.Printf("%s: %v", importFile, err)
			return nil
		}
		if err := importObject(etcd, &node); err != nil {
			return err
		}
	}
}

func importObject(etcd *etcd, node *yaml.Node) error {
	var object object
	var content map[string]any
	if err := firstError(node.Decode(&object), node.Decode(&content)); err != nil {
		log.Printf("%s: %v", importFile, err)
		return nil
	}
	if missing := object.missing(); missing != "" {
		log.Printf("%s: ignored %s %s without %s", importFile, object.Kind, object.Metadata.Name, missing)
		return nil
	}
	if object.Metadata.Cluster == crash {
		log.Fatalf("%s: a cluster named %s ends this program", importFile, crash)
	}
	value, err := json.Marshal(content)
	if err != nil {
		return err
	}
	key := objectKey(object.Kind, object.Metadata.Cluster, object.Metadata.Name)
	created, err := etcd.createIfAbsent(key, value)
	if err == nil {
		log.Printf("%s: %s", map[bool]string{true: "created", false: "ignored, because it exists"}[created], key)
	}
	return err
}

// missing names what an object lacks.
func (o *object) missing() string {
	switch {
	case o.Metadata.Name == "" || o.Metadata.Cluster == "":
		return "metadata"
	case o.Kind == "KubernetesClusterToken" && o.Spec.Token == "":
		return "spec.token"
	case o.Kind != "KubernetesCluster":
		return ""
	case o.Spec.Type != "EXISTING" || o.Spec.ConnectionType != "kubeconfig":
		return "a known connection type"
	case o.Spec.Kubeconfig == "" || o.Spec.KubeconfigObj.User == nil || o.Spec.Kubeserver == "":
		return "spec.kubeconfig, spec.kubeconfigObj or spec.kubeserver"
	}
	return ""
}
