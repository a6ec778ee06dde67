package main

import (
	"log"
	"net/http"
	"os"
	"time"
)

// serve is Kuboard's server together with its login server. Each has its own connections to etcd.
func serve() error {
	config, err := readConfig(os.Getenv)
	if err != nil {
		return err
	}
	logins, err := newEtcd(config.etcdEndpoints)
	if err != nil {
		return err
	}
	objects, err := newEtcd(config.etcdEndpoints)
	if err != nil {
		return err
	}
	_, loginFailure := logins.get("connector/")
	if loginFailure != nil {
		log.Printf("failed to initialize server: %v", loginFailure)
	}
	untilDone("etcd", func() error { return createAdmin(objects, config.adminPassword) })
	untilDone("imported clusters", func() error { return importClusters(objects) })
	if loginFailure != nil {
		panic("the login server has ended, because etcd did not answer at its start")
	}
	site := newSite(config, logins, startAuditLog(config.questURI))
	server := &http.Server{Addr: ":80", Handler: site, ReadHeaderTimeout: 30 * time.Second}
	log.Print("ready: serving on port 80")
	return server.ListenAndServe()
}

// untilDone repeats a task of the start until it succeeds.
func untilDone(what string, task func() error) {
	for err := task(); err != nil; err = task() {
		log.Printf("%s: %v; trying again", what, err)
		time.Sleep(time.Second)
	}
	log.Printf("%s: ready", what)
}
