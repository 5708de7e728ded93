package sso

import (
	"bufio"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/testca"
	"github.com/whippetmq/whippet/test/e2e/harness"
)

// browser is a headless Chromium. It takes one command of the DevTools protocol at a time, through a pipe.
type browser struct {
	to, from *os.File
	replies  *bufio.Reader
	lastID   int
}

// startBrowser starts the program of $CHROMIUM, or chromium. It trusts the given certificate.
func startBrowser(t *testing.T, trusted *testca.Certificate) *browser {
	key := sha256.Sum256(trusted.Leaf.RawSubjectPublicKeyInfo)
	flags := []string{
		"--headless", "--remote-debugging-pipe", "--user-data-dir=" + t.TempDir(), "--disable-gpu", "--disable-quic", "--no-first-run",
		"--disable-background-networking", "--disable-component-update", "--disable-sync", "--disable-dev-shm-usage", "--no-startup-window",
		"--disable-extensions", "--enable-automation", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
		"--ignore-certificate-errors-spki-list=" + base64.StdEncoding.EncodeToString(key[:]),
	}
	if os.Geteuid() == 0 {
		flags = append(flags, "--no-sandbox") // it does not start as root otherwise
	}
	commands, to, err := os.Pipe()
	check(t, err)
	from, replies, err := os.Pipe()
	check(t, err)
	process := exec.Command(cmp.Or(os.Getenv("CHROMIUM"), "chromium"), flags...)
	process.ExtraFiles = []*os.File{commands, replies}
	check(t, process.Start())
	check(t, cmp.Or(commands.Close(), replies.Close()))
	t.Cleanup(func() {
		_ = to.Close() // which ends it
		kill := time.AfterFunc(patience, func() { _ = process.Process.Kill() })
		defer kill.Stop()
		_ = process.Wait()
		_ = from.Close()
	})
	return &browser{to: to, from: from, replies: bufio.NewReader(from)}
}

func (b *browser) call(session, method string, params object, result any) error {
	b.lastID++
	command := object{"id": b.lastID, "method": method, "params": params}
	if session != "" {
		command["sessionId"] = session
	}
	text, err := json.Marshal(command)
	if err != nil {
		return err
	}
	if _, err := b.to.Write(append(text, 0)); err != nil {
		return err
	}
	if err := b.from.SetReadDeadline(time.Now().Add(patience)); err != nil {
		return err
	}
	for {
		text, err := b.replies.ReadBytes(0)
		if err != nil {
			return fmt.Errorf("%s: %w", method, err)
		}
		reply := struct {
			ID     int
			Result any
			Error  *struct{ Message string }
		}{Result: result}
		err = json.Unmarshal(text[:len(text)-1], &reply)
		if reply.ID == b.lastID && reply.Error != nil {
			return fmt.Errorf("%s: %s", method, reply.Error.Message)
		}
		if reply.ID == b.lastID {
			return err
		}
	}
}

// page is a window that shares no cookies or storage with another. It is closed when its test ends.
type page struct {
	t       *testing.T
	b       *browser
	session string
}

func (b *browser) open(t *testing.T, url string) *page {
	var ids struct{ BrowserContextID, TargetID, SessionID string }
	check(t, b.call("", "Target.createBrowserContext", object{}, &ids))
	t.Cleanup(func() {
		check(t, b.call("", "Target.disposeBrowserContext", object{"browserContextId": ids.BrowserContextID}, nil))
	})
	window := object{"url": "about:blank", "browserContextId": ids.BrowserContextID, "newWindow": true, "width": 1400, "height": 900}
	check(t, b.call("", "Target.createTarget", window, &ids))
	check(t, b.call("", "Target.attachToTarget", object{"targetId": ids.TargetID, "flatten": true}, &ids))
	check(t, b.call(ids.SessionID, "Emulation.setFocusEmulationEnabled", object{"enabled": true}, nil))
	// Chromium reconfigures the certificate verifier of a new context, which ends the connections that are being opened.
	harness.Eventually(t, patience, "the page loads", func(context.Context) error {
		var reply struct{ ErrorText string }
		check(t, b.call(ids.SessionID, "Page.navigate", object{"url": url}, &reply))
		if reply.ErrorText != "" {
			t.Logf("load %s: %s", url, reply.ErrorText)
			return errors.New(reply.ErrorText)
		}
		return nil
	})
	return &page{t: t, b: b, session: ids.SessionID}
}

// eval returns the value of an expression as text. It is empty after an exception, or while the page is being replaced.
func (p *page) eval(expression string) string {
	var reply struct{ Result struct{ Value string } }
	params := object{"expression": "String(" + expression + ")", "returnByValue": true, "userGesture": true}
	if err := p.b.call(p.session, "Runtime.evaluate", params, &reply); err != nil {
		p.t.Log(err)
	}
	return reply.Result.Value
}

func (p *page) wait(condition string) {
	p.t.Helper()
	harness.Eventually(p.t, patience, condition, func(context.Context) error {
		if p.eval("Boolean("+condition+")") == "true" {
			return nil
		}
		return fmt.Errorf("the page at %s says:\n%s", p.eval("location.href"), p.eval("document.body.innerText"))
	})
}

func saying(words string) string {
	return "document.body.innerText.includes(" + strconv.Quote(words) + ")"
}

func (p *page) says(words string) {
	p.t.Helper()
	p.wait(saying(words))
}

// click activates the visible control with this text.
func (p *page) click(name string) {
	p.t.Helper()
	control := fmt.Sprintf(`[...document.querySelectorAll('button, a, summary, input[type=submit]')]
		.find((e) => e.checkVisibility() && (e.textContent.trim() || e.value) === %q)`, name)
	p.wait("document.readyState === 'complete' && " + control)
	p.eval(control + ".click()")
}

func (p *page) fill(name, text string) {
	p.t.Helper()
	field := fmt.Sprintf("document.querySelector('input[name=%s]')", name)
	p.wait(fmt.Sprintf("(%s.value = %q)", field, text))
}
