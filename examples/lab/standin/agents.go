package main

import (
	"io"
	"log"
	"net"
	"time"
)

// agentGreeting is the invented first line of a test client that plays an agent. Real agents speak the protocol of frp.
const agentGreeting = "agent\n"

// serveAgents keeps the connections of agents. Like the agent server of Kuboard, it hangs up on clients that do not speak its protocol.
func serveAgents() {
	listener, err := net.Listen("tcp4", ":10081") // KUBOARD_AGENT_SERVER_TCP_PORT names only the port on the host
	if err != nil {
		log.Fatalf("agent port: %v", err)
	}
	for {
		connection, err := listener.Accept()
		if err != nil {
			log.Printf("agent port: %v", err)
			time.Sleep(time.Second)
			continue
		}
		go serveAgent(connection)
	}
}

func serveAgent(connection net.Conn) {
	defer connection.Close()
	_ = connection.SetReadDeadline(time.Now().Add(2 * time.Second))
	greeting := make([]byte, len(agentGreeting))
	if _, err := io.ReadFull(connection, greeting); err == nil && string(greeting) == agentGreeting {
		_ = connection.SetReadDeadline(time.Time{})
		_, _ = io.Copy(io.Discard, connection)
		return
	}
	// Read what the client sent, because closing would reset the connection otherwise.
	if half, ok := connection.(*net.TCPConn); ok {
		_ = half.CloseWrite()
	}
	_, _ = io.Copy(io.Discard, io.LimitReader(connection, 1<<16))
}
