package main

import (
	"errors"
	"fmt"
	"log"
	"net/url"
	"strings"
	"time"
)

// auditLog holds the events that are not written yet. It is nil if the audit log is disabled.
type auditLog chan string

// startAuditLog writes events in the background. It tries only once to create the table, and an event that cannot be written is lost.
func startAuditLog(uri string) auditLog {
	if uri == "" || chosenMode.noTable {
		log.Print("audit is disabled: QuestDB is not used")
		return nil
	}
	events := make(auditLog, 4)
	events.record("started")
	go func() {
		execute(uri, "create table if not exists "+chosenMode.auditTable()+" (at timestamp, event string) timestamp(at) partition by day")
		for event := range events {
			execute(uri, fmt.Sprintf("insert into %s values (systimestamp(), '%s')", chosenMode.auditTable(), event))
		}
	}()
	return events
}

func (a auditLog) record(event string) {
	select {
	case a <- event:
	default:
	}
}

// execute repeats a statement only while another replica writes: QuestDB 6 allows one writer per table.
func execute(uri, statement string) {
	err := executeOnce(uri, statement)
	for tries := 0; tries < 20 && err != nil && strings.Contains(err.Error(), "table busy"); tries++ {
		time.Sleep(50 * time.Millisecond)
		err = executeOnce(uri, statement)
	}
	if err != nil {
		log.Printf("QuestDB: %v", err)
	}
}

func executeOnce(uri, statement string) error {
	target, err := url.Parse(uri)
	if err != nil || target.User == nil || target.Host == "" {
		// The URI holds the password, and so does the error of its parser.
		return errors.New("KUBOARD_QUEST_DB_URI is not of the form postgresql://USER:PASSWORD@HOST:PORT/DATABASE")
	}
	password, _ := target.User.Password()
	session, err := openPgwire(target.Host, target.User.Username(), password, strings.TrimPrefix(target.Path, "/"))
	if err != nil {
		return err
	}
	defer session.connection.Close()
	return session.query(statement)
}
