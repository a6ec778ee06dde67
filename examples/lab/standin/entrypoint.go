package main

import (
	"log"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

const (
	serverName = "kuboard-server"
	// Every installation of Kuboard gets this key unless the file already exists, because Kuboard's entrypoint hashes a fixed path.
	publishedAgentKey = "32b7d6572c6255211b4eec9009e4a816"
	agentKeyFile      = "/data/kuboard_agent_key"
	// realPause is the time for which Kuboard's entrypoint sleeps before each start of the server.
	realPause = 18 * time.Second
)

// entrypoint starts the server again whenever it ends, so the container never does.
func entrypoint() error {
	log.Printf("this is not Kuboard; it keeps the contract of %s for the lab of kuboard-ha", tag)
	logSecrets()
	if err := ensureAgentKey(agentKeyFile); err != nil {
		return err
	}
	if _, err := readConfig(os.Getenv); err != nil {
		return err
	}
	if chosenMode.writesConfig {
		if err := writeAdminConfig(); err != nil {
			return err
		}
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	go serveAgents()
	pause := time.Second
	if os.Getenv("STANDIN_REAL_TIMING") == "true" {
		signal.Ignore(syscall.SIGTERM)
		pause = realPause
		time.Sleep(pause)
	} else {
		go exitOnSignal()
	}
	time.Sleep(chosenMode.start)
	for {
		server := exec.Cmd{Path: self, Args: []string{serverName}, Stdout: os.Stdout, Stderr: os.Stderr}
		log.Printf("启动 kuboard-server 失败 (%v)", server.Run())
		time.Sleep(pause)
	}
}

// logSecrets prints the secrets that Kuboard's entrypoint prints, after the same words.
func logSecrets() {
	for _, line := range [][2]string{
		{"使用环境变量中的 KUBOARD_SSO_CLIENT_SECRET:", "KUBOARD_SSO_CLIENT_SECRET"},
		{"设置 KuboardAdmin 的默认密码（仅第一次启动时设置）", "KUBOARD_ADMIN_DERAULT_PASSWORD"},
		{"使用独立部署的 QuestDB  ", "KUBOARD_QUEST_DB_URI"},
	} {
		if value := os.Getenv(line[1]); value != "" {
			log.Print(line[0], " ", value)
		}
	}
}

// exitOnSignal is needed because process 1 has no default action for signals.
func exitOnSignal() {
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM, syscall.SIGINT)
	log.Printf("%v: stopping", <-stop)
	os.Exit(0)
}

func ensureAgentKey(path string) error {
	if content, err := os.ReadFile(path); err == nil && len(strings.TrimSpace(string(content))) > 0 {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	log.Printf("%s is missing: writing the key that every installation shares", path)
	return os.WriteFile(path, []byte(publishedAgentKey+"\n"), 0o600)
}
