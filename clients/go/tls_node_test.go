package ticketrail_test

import (
	"context"
	"fmt"
	"math/rand"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ticketrail.example/ticketrail"
	pb "ticketrail.example/ticketrail/v1"
)

// It is not parallel, since it sets variables.
func TestANodeOfInitSecure(t *testing.T) {
	ctx, end := context.WithTimeout(context.Background(), 3*deadline)
	defer end()
	f := &fixture{T: t, ctx: ctx, log: &lines{}}
	folder, port := t.TempDir(), freePort()
	endpoint, ca := fmt.Sprint("127.0.0.1:", port), filepath.Join(folder, "ticketrail-ca.pem")
	tokenFile := filepath.Join(folder, "admin.token")
	f.output(f.program(folder, "init", "--secure", "--nodes", endpoint, "--to", folder, "--data-dir", filepath.Join(folder, "data")))
	node := f.program(folder, "serve", "--config", filepath.Join(folder, "ticketrail-1.toml"))
	node.Stderr = os.Stderr
	f.ok(node.Start())
	defer func() { _, _ = node.Process.Kill(), node.Wait() }()

	f.Cluster = f.connectWith(ticketrail.Options{Endpoints: endpoint, CA: ca, TokenFile: tokenFile})
	f.queue("orders", ticketrail.QueueSettings{}, "7", strings.Repeat("8", 1<<20))
	worker := f.start(f.Cluster, ticketrail.Consumer{Queue: "orders", Handler: newHolder().handle})
	f.acknowledged("orders", 2)
	f.ok(worker.Stop(ctx))
	f.workersFollowTheirLogin(endpoint, ca)

	for words, options := range map[string]ticketrail.Options{
		"Options.CA (TLS_REQUIRED)": {Endpoints: endpoint},
		"(NOT_LOGGED_IN)":           {Endpoints: endpoint, CA: ca},
		"issued by `Ticketrail CA":  {Endpoints: "https://" + endpoint},
		"not to its `peer_listen`":  {Endpoints: fmt.Sprint("127.0.0.1:", port+100), CA: ca},
	} {
		if _, err := f.connectWith(options).Stats(ctx, "orders"); err == nil || !strings.Contains(err.Error(), words) {
			t.Errorf("got %v, want %q", err, words)
		}
	}

	token, err := os.ReadFile(tokenFile)
	f.ok(err)
	t.Setenv("TICKETRAIL_TOKEN", strings.TrimSpace(string(token)))
	page, err := os.ReadFile("../../proto/README.md")
	f.ok(err)
	_, block, _ := strings.Cut(string(page), "```go\n")
	block, _, _ = strings.Cut(block, "```")
	block = strings.NewReplacer("10.0.0.1:7400", endpoint, "ticketrail-ca.pem", ca).Replace(block)
	f.ok(os.WriteFile(filepath.Join(folder, "main.go"), []byte(block), 0o600))
	f.equal(f.output(exec.CommandContext(ctx, "go", "run", filepath.Join(folder, "main.go"))), "node 1\n")

	// As the examples connect.
	t.Setenv("TICKETRAIL_NODES", endpoint)
	t.Setenv("TICKETRAIL_CA", ca)
	_, err = f.connectWith(ticketrail.Options{}).Stats(ctx, "orders")
	f.ok(err)
	t.Setenv("TICKETRAIL_SERVER_NAME", "c.test")
	_, err = f.connectWith(ticketrail.Options{}).Stats(ctx, "orders")
	f.fails(err, ticketrail.ErrTLSFailed, "correct `TICKETRAIL_SERVER_NAME`")
}

// workersFollowTheirLogin ends the token of a running worker before its file has the new one, and then takes its right.
func (f *fixture) workersFollowTheirLogin(endpoint, ca string) {
	users, newToken := pb.NewUserServiceClient(f.Conn()), &pb.NewSecret{Kind: &pb.NewSecret_Token{Token: true}}
	rights := []*pb.Permission{{Right: pb.Right_RIGHT_CONSUME, Name: "orders"}}
	created, err := users.CreateUser(f.ctx, &pb.CreateUserRequest{Name: "billing", Permissions: rights, Secret: newToken})
	f.ok(err)
	file := f.file(created.Token)
	billing := f.connectWith(ticketrail.Options{Endpoints: endpoint, CA: ca, TokenFile: file})
	worker := f.start(billing, ticketrail.Consumer{Queue: "orders", Handler: func(context.Context, *ticketrail.Delivery) error { return nil }})

	password := &pb.NewSecret{Kind: &pb.NewSecret_Password{Password: "grüße: 1234"}}
	_, err = users.AddSecret(f.ctx, &pb.AddSecretRequest{User: "billing", Secret: password})
	f.ok(err)
	_, err = f.connectWith(ticketrail.Options{Endpoints: endpoint, CA: ca, User: "billing", Password: password.GetPassword()}).Stats(f.ctx, "mails")
	f.fails(err, ticketrail.ErrNotAllowed, "user allow billing watch mails")

	added, err := users.AddSecret(f.ctx, &pb.AddSecretRequest{User: "billing", Secret: newToken})
	f.ok(err)
	_, err = users.EndSecret(f.ctx, &pb.EndSecretRequest{User: "billing", SecretId: created.User.Secrets[0].Id})
	f.ok(err)
	f.publish("orders", "9")
	f.ok(os.WriteFile(file, []byte(added.Token), 0o600))
	f.acknowledged("orders", 3)

	_, err = users.UpdateUser(f.ctx, &pb.UpdateUserRequest{Name: "billing", Disallow: rights})
	f.ok(err)
	f.logs("has ended")
	f.fails(worker.Stop(f.ctx), ticketrail.ErrNotAllowed, "user allow billing consume orders")
}

// program is `ticketrail`, without the variables and the contexts of this machine.
func (f *fixture) program(folder string, arguments ...string) *exec.Cmd {
	if os.Getenv("TICKETRAIL_BIN") == "" {
		f.Fatal("set TICKETRAIL_BIN to the program `ticketrail`, such as target/debug/ticketrail")
	}
	command := exec.CommandContext(f.ctx, os.Getenv("TICKETRAIL_BIN"), arguments...)
	command.Env = []string{"TICKETRAIL_CONTEXTS_FILE=" + filepath.Join(folder, "contexts.toml")}
	return command
}

func (f *fixture) output(command *exec.Cmd) string {
	f.Helper()
	said, err := command.CombinedOutput()
	if err != nil {
		f.Fatalf("%v: %v: %s", command, err, said)
	}
	return string(said)
}

// freePort is below those that the system hands out. A node also takes the ports 100 and 200 above it.
func freePort() int {
	for random := rand.New(rand.NewSource(time.Now().UnixNano())); ; {
		port, free := 8000+random.Intn(1000), 0
		for _, step := range []int{0, 100, 200} {
			if listener, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port+step)); err == nil {
				_ = listener.Close()
				free++
			}
		}
		if free == 3 {
			return port
		}
	}
}
