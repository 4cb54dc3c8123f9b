/* Tests the registry client against a scripted server. */
#include "registry/registry.h"

#include <arpa/inet.h>
#include <check.h>
#include <fcntl.h>
#include <net/if.h>
#include <netinet/in.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "image/digest.h"
#include "tests/lib/privileges.h"

/* One request and its response. "%d" in a string expands to the server's port. If `response` is
 * NULL, the server hangs until the client cancels. */
struct turn {
    const char *request;     /* A required substring. */
    const char *not_request; /* A forbidden substring, or NULL. */
    const char *response;
};

static struct {
    int fd;
    int port;
    const struct turn *turns;
    size_t turns_count;
    size_t done_count;
    pthread_t thread;
    char wrong[5000]; /* The first request that did not match the script. */
} server;

static atomic_bool cancelled;
static struct error error;

static void fill_in(const char *text, char *filled, size_t size_bytes)
{
    size_t used_bytes = 0;
    for (; *text != '\0' && used_bytes < size_bytes - 8; text++) {
        if (string_has_prefix(text, "%d")) {
            used_bytes += (size_t)snprintf(filled + used_bytes, 8, "%d", server.port);
            text++;
        } else {
            filled[used_bytes++] = *text;
        }
    }
    filled[used_bytes] = '\0';
}

static void take_turn(int fd, const struct turn *turn)
{
    char request[4096] = "";
    char text[4096];
    size_t size_bytes = 0;
    ssize_t size = 0;
    while (strstr(request, "\r\n\r\n") == NULL &&
           (size = recv(fd, request + size_bytes, sizeof(request) - 1 - size_bytes, 0)) > 0) {
        size_bytes += (size_t)size;
        request[size_bytes] = '\0';
    }
    /* Closing with unread data would reset the connection. */
    const char *length = strstr(request, "Content-Length: "), *body = strstr(request, "\r\n\r\n");
    size_t body_bytes = length != NULL ? strtoul(strchr(length, ' '), NULL, 10) : 0;
    if (body != NULL && body_bytes > strlen(body + 4))
        (void)recv(fd, text, body_bytes - strlen(body + 4), MSG_WAITALL);
    fill_in(turn->request, text, sizeof(text));
    bool wrong = strstr(request, text) == NULL ||
                 (turn->not_request != NULL && strstr(request, turn->not_request) != NULL);
    if (wrong && server.wrong[0] == '\0')
        TEXT_FORMAT(server.wrong, "not %s:\n%s", text, request);
    if (turn->response == NULL) {
        atomic_store(&cancelled, true);
        (void)recv(fd, text, 1, 0); /* Wait for the client to disconnect. */
        return;
    }
    fill_in(turn->response, text, sizeof(text));
    (void)send(fd, text, strlen(text), MSG_NOSIGNAL);
}

static void *serve(void *context)
{
    for (; server.done_count < server.turns_count; server.done_count++) {
        int fd = accept(server.fd, NULL, NULL);
        if (fd < 0)
            break;
        take_turn(fd, &server.turns[server.done_count]);
        close(fd);
    }
    return NULL;
}

static void begin(const struct turn *turns, size_t count)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t address_bytes = sizeof(address);
    server.fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    ck_assert_int_eq(bind(server.fd, (struct sockaddr *)&address, sizeof(address)), 0);
    ck_assert_int_eq(listen(server.fd, 8), 0);
    ck_assert_int_eq(getsockname(server.fd, (struct sockaddr *)&address, &address_bytes), 0);
    server.port = ntohs(address.sin_port);
    server.turns = turns;
    server.turns_count = count;
    server.done_count = 0;
    server.wrong[0] = '\0';
    atomic_store(&cancelled, false);
    error = ERROR_INIT;
    ck_assert_int_eq(pthread_create(&server.thread, NULL, serve, NULL), 0);
}

/* Asserts that the whole script was consumed. */
static void end(void)
{
    (void)shutdown(server.fd, SHUT_RDWR);
    pthread_join(server.thread, NULL);
    close(server.fd);
    ck_assert_msg(server.wrong[0] == '\0', "%s", server.wrong);
    ck_assert_msg(server.done_count == server.turns_count, "only %zu of %zu requests came: %s",
                  server.done_count, server.turns_count, error.message);
}

/* ---- client */

static struct buf got;
static char config_file[64];
static struct image_store *cache;
static bool has_index; /* The tag names an index, which leads to the manifest "native". */
static const char *docker_file;

static void write_config(const char *text)
{
    char filled[2048];
    fill_in(text, filled, sizeof(filled));
    TEXT_FORMAT(config_file, "/tmp/shoal-test-registry-XXXXXX");
    int fd = mkstemp(config_file);
    ck_assert_int_ge(fd, 0);
    ck_assert_int_eq((int)write(fd, filled, strlen(filled)), (int)strlen(filled));
    close(fd);
}

static int on_bytes(void *context, const void *data, size_t size_bytes, struct error *ret_error)
{
    buf_append(&got, data, size_bytes);
    return 0;
}

/* Fetches the manifest of "web:1", or a blob from `offset_bytes` if that is not negative. */
static int ask_as(json_t *logins, const char *config, long offset_bytes)
{
    char name[64];
    struct registry *registry = NULL;
    struct image_reference reference;
    const struct image_sink sink = {.write = on_bytes};
    struct registry_options options = {.docker_config_file = docker_file,
                                       .logins = logins,
                                       .store = cache,
                                       .cancelled = &cancelled};
    write_config(config != NULL ? config : "configs: {'127.0.0.1:%d': {}}\n");
    options.config_file = config_file;
    TEXT_FORMAT(name, "127.0.0.1:%d/lib/web:1", server.port);
    ck_assert_int_eq(image_reference_parse(name, &reference, &error), 0);
    buf_clear(&got);
    int result = registry_new(&options, name, &registry, &error);
    if (result == 0) {
        const struct image_source *source = registry_source(registry);
        result = offset_bytes < 0 ? source->manifest(source->context, &reference, &got, &error)
                                  : source->blob(source->context, &reference, "sha256:ab", 6,
                                                 (uint64_t)offset_bytes, &sink, &error);
        digest_of("native", 6, reference.digest);
        if (result == 0 && has_index)
            result = source->manifest(source->context, &reference, &got, &error);
    }
    registry_free(registry);
    (void)unlink(config_file);
    return result;
}

static int ask(const char *config, long offset_bytes)
{
    return ask_as(NULL, config, offset_bytes);
}

#define MANIFEST "GET /v2/lib/web/manifests/1 HTTP/1.1\r\nHost: 127.0.0.1:%d\r\n"
#define OK(text) "HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n" text
#define DENIED   "HTTP/1.1 401 Unauthorized\r\nWWW-Authenticate: Basic realm=x\r\n\r\n"
#define BASIC    "Authorization: Basic bWU6c2VjcmV0\r\n" /* me:secret */
#define CONFIG   "configs: {'127.0.0.1:%d': {auth: {username: me, password: secret}}}\n"

START_TEST(a_token_is_fetched_once_and_reused)
{
    static const struct turn turns[] = {
        {MANIFEST, "Authorization",
         "HTTP/1.1 401 Unauthorized\r\nWWW-Authenticate: Bearer "
         "realm=\"http://127.0.0.1:%d/token?a=b\",service=\"the registry\"\r\n\r\n{}"},
        {"GET /token?a=b&service=the%20registry&scope=repository%3Alib%2Fweb%3Apull HTTP/1.1", NULL,
         OK("{\"access_token\":\"T1\"}")},
        {"Authorization: Bearer T1\r\n", NULL, OK("manifest")},
    };
    begin(turns, ARRAY_LENGTH(turns));
    ck_assert_msg(ask(NULL, -1) == 0, "%s", error.message);
    ck_assert_str_eq(buf_text(&got), "manifest");
    end();
}
END_TEST

START_TEST(a_password_is_sent_on_challenge_but_not_on_redirect)
{
    static const struct turn turns[] = {
        {"/v2/lib/web/blobs/sha256:ab", "Authorization",
         "HTTP/1.1 401 Unauthorized\r\nWWW-Authenticate: Basic realm=x\r\n\r\n"},
        {BASIC, NULL, "HTTP/1.1 307 There\r\nLocation: http://localhost:%d/store\r\n\r\n"},
        {"GET /store HTTP/1.1\r\nHost: localhost:%d", "Authorization", OK("blob")},
    };
    begin(turns, ARRAY_LENGTH(turns));
    ck_assert_msg(ask(CONFIG, 0) == 0, "%s", error.message);
    ck_assert_str_eq(buf_text(&got), "blob");
    end();
}
END_TEST

/* The second of two Secrets is valid. The one whose key has the longer path is tried first. */
START_TEST(each_login_of_a_pod_is_tried)
{
    static const struct turn turns[] = {
        {MANIFEST, "Authorization", DENIED},
        {"Authorization: Basic YTpi\r\n", NULL, DENIED}, /* a:b is sent twice. */
        {"Authorization: Basic YTpi\r\n", NULL, DENIED},
        {MANIFEST, "Authorization", DENIED},
        {"Authorization: Basic YzpkZA==\r\n", NULL, OK("manifest")}, /* c:dd */
    };
    begin(turns, ARRAY_LENGTH(turns));
    char host[64], team[64];
    TEXT_FORMAT(host, "https://127.*.0.1:%d/v1/", server.port);
    TEXT_FORMAT(team, "127.0.0.1:%d/lib", server.port);
    json_t *logins =
        json_pack("[{s:{s:{s:s}}}, {s:{s:{s:s, s:s}, s:{s:s}}}]", "auths", "127.0.0.1", "auth",
                  "eDp5", "auths", host, "username", "c", "password", "dd", team, "auth", "YTpi");
    ck_assert_msg(ask_as(logins, NULL, -1) == 0, "%s", error.message);
    json_decref(logins);
    end();
}
END_TEST

START_TEST(ranges_are_requested_and_checked)
{
    static const struct {
        const char *response;
        const char *body; /* NULL if the response is rejected. */
    } rows[] = {
        {"HTTP/1.1 206 Part\r\nContent-Range: bytes 3-5/6\r\n\r\ndef", "def"},
        {OK("abcdef"), "def"}, /* The server ignores ranges. */
        {"HTTP/1.1 206 Part\r\nContent-Range: bytes 4-5/6\r\n\r\nef", NULL},
        {"HTTP/1.1 206 Part\r\n\r\ndef", NULL},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(rows); i++) {
        const struct turn turn = {"Range: bytes=3-\r\n", NULL, rows[i].response};
        begin(&turn, 1);
        ck_assert_int_eq(ask(NULL, 3), rows[i].body != NULL ? 0 : -1);
        ck_assert_str_eq(buf_text(&got), rows[i].body != NULL ? rows[i].body : "");
        end();
    }
}
END_TEST

static const struct {
    const char *response;
    enum error_code code;
    const char *part; /* A substring of the message. */
} rejections[] = {
    {"HTTP/1.1 404 No\r\n\r\n{\"errors\":[{\"message\":\"manifest \\u001bunknown\"}]}",
     ERROR_NOT_FOUND, "manifest ?unknown"},
    {"HTTP/1.1 403 No\r\n\r\n", ERROR_DENIED, "denied"},
    {"HTTP/1.1 429 Busy\r\nRetry-After: 20\r\n\r\n", ERROR_UNAVAILABLE, "HTTP status 429"},
    {"HTTP/1.1 429 Busy\r\nRetry-After: 600\r\n\r\n", ERROR_UNAVAILABLE, "rate limiting"},
    {"HTTP/1.1 500 Oh\r\n\r\n", ERROR_UNAVAILABLE, "status 500"},
    {"HTTP/1.1 418 Tea\r\n\r\n", ERROR_CORRUPT, "status 418"},
    {"HTTP/1.1 401 Who\r\n\r\n", ERROR_DENIED, "unsupported authentication"},
    {"HTTP/1.1 401 Who\r\nWWW-Authenticate: Basic realm=x\r\n\r\n", ERROR_DENIED,
     "registries.yaml"},
    {"HTTP/1.1 302 There\r\nLocation: http://169.254.169.254/latest/meta-data\r\n\r\n",
     ERROR_DENIED, "169.254.169.254"},
    {"HTTP/1.1 302 There\r\nLocation: file:///etc/passwd\r\n\r\n", ERROR_INVALID, "http://"},
    {"HTTP/1.1 401 Who\r\nWWW-Authenticate: Bearer realm=\"http://[fe80::1]/\"\r\n\r\n",
     ERROR_DENIED, "fe80::1"},
    {"HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\nshort", ERROR_UNAVAILABLE, "middle"},
    {"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n", ERROR_CORRUPT, "invalid HTTP"},
    {"SSH-2.0-x\r\n", ERROR_CORRUPT, "invalid HTTP"},
    {"", ERROR_UNAVAILABLE, "closed"},
    {NULL, ERROR_DENIED, "canceled"},
};

START_TEST(rejections_have_a_reason)
{
    const struct turn turn = {MANIFEST, NULL, rejections[_i].response};
    begin(&turn, 1);
    ck_assert_int_eq(ask(NULL, -1), -1);
    ck_assert_msg(error.code == rejections[_i].code, "%d: %s", (int)error.code, error.message);
    ck_assert_msg(strstr(error.message, rejections[_i].part) != NULL, "%s", error.message);
    end();
}
END_TEST

START_TEST(a_wrong_password_is_not_retried_forever)
{
    static const struct turn turns[] = {
        {MANIFEST, NULL, "HTTP/1.1 401 Who\r\nWWW-Authenticate: Basic realm=x\r\n\r\n"},
        {BASIC, NULL, "HTTP/1.1 401 Who\r\nWWW-Authenticate: Basic realm=x\r\n\r\n"},
        {BASIC, NULL, "HTTP/1.1 401 Who\r\nWWW-Authenticate: Basic realm=x\r\n\r\n"},
    };
    begin(turns, ARRAY_LENGTH(turns));
    ck_assert_int_eq(ask(CONFIG, -1), -1);
    ck_assert_int_eq(error.code, ERROR_DENIED);
    end();
}
END_TEST

START_TEST(a_busy_registry_gets_a_backoff)
{
    static const struct turn turns[] = {
        {MANIFEST, NULL, "HTTP/1.1 429 Busy\r\nRetry-After: 1\r\n\r\n"},
        {MANIFEST, NULL, OK("manifest")},
    };
    begin(turns, ARRAY_LENGTH(turns));
    ck_assert_msg(ask(NULL, -1) == 0, "%s", error.message);
    end();
}
END_TEST

/* A store in which the manifest of every tag is "cached". */
typeof(image_store_has) __wrap_image_store_has;
typeof(image_store_blob) __wrap_image_store_blob;

bool __wrap_image_store_has(struct image_store *store, const struct image_reference *reference,
                            struct image_known *ret_known)
{
    *ret_known = (struct image_known){.is_pulled = true};
    digest_of("cached", 6, has_index ? ret_known->index_digest : ret_known->manifest_digest);
    if (has_index)
        digest_of("native", 6, ret_known->manifest_digest);
    return true;
}

enum image_blob_state __wrap_image_store_blob(struct image_store *store, const char *digest,
                                              int *ret_fd)
{
    char native[IMAGE_DIGEST_BYTES_MAX];
    digest_of("native", 6, native);
    *ret_fd = memfd_create("blob", MFD_CLOEXEC);
    ck_assert_int_eq(pwrite(*ret_fd, string_equal(digest, native) ? "native" : "cached", 6, 0), 6);
    return IMAGE_BLOB_COMPLETE;
}

#define HAS_DIGEST(hex)                                                                            \
    "HTTP/1.1 200 OK\r\nContent-Length: 6\r\nDocker-Content-Digest: sha256:" hex "\r\n\r\n"

static const struct {
    const char *head, *get, *expected;
} revalidations[] = {
    {HAS_DIGEST("3673014e72b67383be302485694555a57ad393afdebaed6ded110a775bd0556d"), NULL,
     "cached"},
    {HAS_DIGEST("ab"), OK("new"), "new"},
    {OK(""), OK("new"), "new"},
    {"HTTP/1.1 501 No\r\n\r\n", OK("new"), "new"},
    {"HTTP/1.1 403 No\r\n\r\n", "HTTP/1.1 403 No\r\n\r\n", NULL},
    {"HTTP/1.1 429 Busy\r\nContent-Length: 9\r\n\r\n", NULL, NULL},
};

START_TEST(a_cached_tag_is_checked_with_head)
{
    const struct turn turns[] = {{"HEAD /v2/lib/web/manifests/1 ", NULL, revalidations[_i].head},
                                 {MANIFEST, NULL, revalidations[_i].get}};
    const char *expected = revalidations[_i].expected;
    begin(turns, revalidations[_i].get != NULL ? 2 : 1);
    cache = (void *)&server;
    ck_assert_int_eq(ask(NULL, -1), expected != NULL ? 0 : -1);
    cache = NULL;
    ck_assert(expected == NULL || string_equal(buf_text(&got), expected));
    end();
}
END_TEST

/* A changed index proves no access to the cached manifest that it lists. */
START_TEST(only_an_unchanged_index_spares_the_request_for_its_manifest)
{
    const struct turn turns[] = {{"HEAD /v2/lib/web/manifests/1 ", NULL, revalidations[_i].head},
                                 {MANIFEST, NULL, OK("new")},
                                 {"GET /v2/lib/web/manifests/sha256:", NULL, OK("fetched")}};
    begin(turns, _i == 0 ? 1 : 3);
    cache = (void *)&server;
    has_index = true;
    ck_assert_int_eq(ask(NULL, -1), 0);
    cache = NULL;
    has_index = false;
    ck_assert_str_eq(buf_text(&got), _i == 0 ? "native" : "fetched");
    end();
}
END_TEST

static const struct {
    const char *config;
    bool is_secret;
    const char *failure;
} helpers[] = {
    {"{\"credHelpers\": {\"127.0.0.1:%d\": \"good\"}, \"credsStore\": \"none\"}", false, NULL},
    {"{\"credsStore\": \"good\"}", false, NULL},
    {"{\"credHelpers\": {\"other.lan\": \"good\"}}", false, "requires a user name"},
    {"{\"credHelpers\": {\"127.0.0.1:%d\": \"good\"}, \"credsStore\": \"good\"}", true,
     "requires a user name"},
    {"{\"credsStore\": \"none\"}", false, "docker-credential-none"},
    {"{\"credsStore\": \"../good\"}", false, "is invalid"},
};

START_TEST(only_the_node_names_credential_helpers)
{
    static const struct turn turns[] = {{MANIFEST, "Authorization", DENIED},
                                        {BASIC, NULL, OK("m")}};
    char directory[] = "/tmp/shoal-test-helper-XXXXXX", program[96], file[64], path[96];
    const char *failure = helpers[_i].failure;
    begin(turns, failure == NULL ? 2 : 1);
    TEXT_FORMAT(program, "%s/docker-credential-good", mkdtemp(directory));
    int fd = open(program, O_WRONLY | O_CREAT | O_CLOEXEC, 0700);
    (void)dprintf(fd,
                  "#!/bin/sh\n[ \"$1 $(cat)\" = 'get 127.0.0.1:%d' ] &&\n"
                  "echo '{\"Username\": \"me\", \"Secret\": \"secret\"}'\n",
                  server.port);
    close(fd);
    TEXT_FORMAT(path, "%s:/usr/bin:/bin", directory);
    (void)setenv("PATH", path, 1);
    write_config(helpers[_i].config);
    memcpy(file, config_file, sizeof(file));
    json_auto_t *logins = json_pack("[o]", json_load_file(file, 0, NULL));
    docker_file = helpers[_i].is_secret ? NULL : file;
    const int result = ask_as(helpers[_i].is_secret ? logins : NULL, NULL, -1);
    docker_file = NULL;
    ck_assert(unlink(file) == 0 && unlink(program) == 0 && rmdir(directory) == 0);
    ck_assert_msg(failure == NULL ? result == 0 : strstr(error.message, failure) != NULL, "%s",
                  error.message);
    end();
}
END_TEST

START_TEST(redirect_loops_are_rejected)
{
    static const struct turn turns[] = {
        {MANIFEST, NULL, "HTTP/1.1 302 There\r\nLocation: /a\r\n\r\n"},
        {"GET /a ", NULL, "HTTP/1.1 302 There\r\nLocation: /b\r\n\r\n"},
        {"GET /b ", NULL, "HTTP/1.1 302 There\r\nLocation: /a\r\n\r\n"},
        {"GET /a ", NULL, "HTTP/1.1 302 There\r\nLocation: /b\r\n\r\n"},
        {"GET /b ", NULL, "HTTP/1.1 302 There\r\nLocation: /a\r\n\r\n"},
        {"GET /a ", NULL, "HTTP/1.1 302 There\r\nLocation: /b\r\n\r\n"},
    };
    begin(turns, ARRAY_LENGTH(turns));
    ck_assert_int_eq(ask(NULL, -1), -1);
    ck_assert_int_eq(error.code, ERROR_CORRUPT);
    end();
}
END_TEST

START_TEST(mirrors_are_tried_first)
{
    static const struct turn turns[] = {
        {"GET /hub/lib/web/manifests/1 ", NULL, "HTTP/1.1 404 No\r\n\r\n"},
        {MANIFEST, NULL, OK("manifest")},
    };
    begin(turns, ARRAY_LENGTH(turns));
    ck_assert_msg(ask("mirrors: {'127.0.0.1:%d': {endpoint: ['http://localhost:%d/hub']}}\n", -1) ==
                      0,
                  "%s", error.message);
    end();
}
END_TEST

static const struct {
    const char *text, *part;
} configs[] = {
    {"mirrors: {x: {endpoints: []}}\n", "mirrors.*.endpoints is not a known key"},
    {"configs: {x: {auth: {username: 5}}}\n", "wrong type"},
    {"configs: {x: {auth: \n", "registry-"},
    {"- a\n", "expected a map"},
    {"mirrors: {'*': {endpoint: ['registry.lan']}}\n", "http://"},
    {"configs: {'127.0.0.1:%d': {tls: {ca_file: /nowhere}}}\n", "/nowhere"},
};

START_TEST(a_wrong_configuration_is_rejected)
{
    begin(NULL, 0);
    ck_assert_int_eq(ask(configs[_i].text, -1), -1);
    ck_assert_msg(strstr(error.message, configs[_i].part) != NULL, "%s", error.message);
    end();
}
END_TEST

/* Neither a wildcard nor an entry for another port exposes the node's loopback to a pod's
 * author. */
static const char *const unlisted[] = {"", "configs: {'127.0.0.1:1': {}}\n",
                                       "mirrors: {'*': {endpoint: []}}\n"};

START_TEST(a_local_registry_must_be_listed)
{
    server.port = 5000;
    ck_assert_int_eq(ask(unlisted[_i], -1), -1);
    ck_assert_int_eq(error.code, ERROR_DENIED);
    ck_assert_msg(strstr(error.message, "loopback") != NULL, "%s", error.message);
}
END_TEST

static int write_config_blob(void *context, const char *digest, uint64_t size_bytes, int fd,
                             struct error *ret_error)
{
    return write(fd, "{}", 2) == (ssize_t)size_bytes ? 0 : -1;
}

#define EMPTY_DIGEST "sha256:44136fa355b3678a1146ad16f7e8649e94fb4fc21fe77e8310c060f61caaff8a"
#define CHALLENGE(actions)                                                                         \
    "HTTP/1.1 401 Unauthorized\r\nWWW-Authenticate: Bearer realm=\"http://127.0.0.1:%d/token\","   \
    "service=\"r\",scope=\"repository:lib/web:" actions "\"\r\n\r\n"
#define CREATED "HTTP/1.1 201 Created\r\n\r\n"

/* The first challenge is for a read. The token expires during the upload. */
START_TEST(a_push_asks_for_a_token_that_allows_it)
{
    static const char manifest[] = "{\"config\":{\"digest\":\"" EMPTY_DIGEST "\",\"size\":2}}";
    static const struct turn turns[] = {
        {"GET /v2/lib/web/blobs/" EMPTY_DIGEST, "Authorization", CHALLENGE("pull")},
        {"&scope=repository%3Alib%2Fweb%3Apull%2Cpush ", NULL, OK("{\"token\":\"T1\"}")},
        {"Authorization: Bearer T1\r\n", NULL, "HTTP/1.1 404 Not Found\r\n\r\n"},
        {"POST /v2/lib/web/blobs/uploads/ ", NULL,
         "HTTP/1.1 202 Accepted\r\nLocation: /up?state=1\r\n\r\n"},
        {"PUT /up?state=1&digest=" EMPTY_DIGEST, NULL, CHALLENGE("push,pull")},
        {BASIC, NULL, OK("{\"token\":\"T2\"}")},
        {"Authorization: Bearer T2\r\nContent-Length: 2\r\n", NULL, CREATED},
        {"PUT /v2/lib/web/manifests/1 ", "Basic", CREATED},
    };
    char name[64], digest[IMAGE_DIGEST_BYTES_MAX];
    begin(turns, ARRAY_LENGTH(turns));
    TEXT_FORMAT(name, "127.0.0.1:%d/lib/web:1", server.port);
    const struct registry_push push = {
        .reference = name,
        .manifest = {(const uint8_t *)manifest, strlen(manifest)},
        .login = json_pack("{s:s, s:s}", "username", "me", "password", "secret"),
        .temporary_dir = "/tmp",
        .write_blob = write_config_blob};
    int result = registry_push(&(struct registry_options){.logins = NULL}, &push, digest, &error);
    end();
    ck_assert_msg(result == 0, "%s", error.message);
    json_decref(push.login);
}
END_TEST

/* Responds to every query that the name does not exist. */
static void *deny_names(void *context)
{
    const int fd = (int)(intptr_t)context;
    while (true) {
        uint8_t message[512];
        struct sockaddr_in from;
        socklen_t from_bytes = sizeof(from);
        ssize_t size = recvfrom(fd, message, sizeof(message), 0, (void *)&from, &from_bytes);
        if (size < 4)
            return NULL;
        message[2] |= 0x80; /* A response. */
        message[3] = 0x83;  /* NXDOMAIN. */
        (void)sendto(fd, message, (size_t)size, 0, (void *)&from, from_bytes);
    }
}

START_TEST(the_worker_asks_the_name_server_of_the_host)
{
    struct ifreq loopback = {.ifr_name = "lo", .ifr_flags = IFF_UP};
    const struct sockaddr_in address = {AF_INET, htons(53), {htonl(0x7f000035)}, {0}};
    struct registry *registry = NULL;
    struct image_reference reference;
    pthread_t thread;
    ck_assert_int_eq(unshare(CLONE_NEWNS | CLONE_NEWNET), 0);
    ck_assert_int_eq(mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL), 0);
    ck_assert_int_eq(mount("tmpfs", "/etc", "tmpfs", 0, NULL), 0);
    FILE *file = fopen("/etc/resolv.conf", "w");
    ck_assert(fputs("nameserver 127.0.0.53\n", file) >= 0 && fclose(file) == 0);
    int fd = socket(AF_INET, SOCK_DGRAM, 0);
    ck_assert_int_eq(ioctl(fd, SIOCSIFFLAGS, &loopback), 0);
    ck_assert_int_eq(bind(fd, (const void *)&address, sizeof(address)), 0);
    ck_assert_int_eq(pthread_create(&thread, NULL, deny_names, (void *)(intptr_t)fd), 0);
    ck_assert_int_eq(image_reference_parse("registry.test/web:1", &reference, &error), 0);
    ck_assert_int_eq(registry_new(&(struct registry_options){.logins = NULL}, "registry.test/web:1",
                                  &registry, &error),
                     0);
    const struct image_source *source = registry_source(registry);
    ck_assert_int_eq(source->manifest(source->context, &reference, &got, &error), -1);
    ck_assert_msg(strstr(error.message, "host \"registry.test\" not found") != NULL, "%s",
                  error.message);
    registry_free(registry);
    (void)shutdown(fd, SHUT_RDWR);
    ck_assert_int_eq(pthread_join(thread, NULL), 0);
}
END_TEST

/* The server does not listen on the first address of store.test. */
START_TEST(a_host_with_a_dead_address_can_redirect)
{
    static const struct turn turns[] = {
        {"/blobs/", NULL, "HTTP/1.1 307 There\r\nLocation: http://store.test:%d/a\r\n\r\n"},
        {"GET /a ", NULL, "HTTP/1.1 307 There\r\nLocation: /b\r\n\r\n"},
        {"GET /b ", NULL, OK("blob")},
    };
    ck_assert_int_eq(unshare(CLONE_NEWNS), 0);
    ck_assert_int_eq(mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL), 0);
    ck_assert_int_eq(mount("tmpfs", "/etc", "tmpfs", 0, NULL), 0);
    FILE *file = fopen("/etc/hosts", "w");
    ck_assert(fputs("127.0.0.2 store.test\n127.0.0.1 store.test\n", file) >= 0);
    ck_assert_int_eq(fclose(file), 0);
    begin(turns, ARRAY_LENGTH(turns));
    ck_assert_msg(ask(NULL, 0) == 0, "%s", error.message);
    ck_assert_str_eq(buf_text(&got), "blob");
    end();
}
END_TEST

int main(void)
{
    test_leave_limited_root();
    signal(SIGPIPE, SIG_IGN);
    (void)setenv("SSL_CERT_FILE", "/dev/null", 1); /* Loading all roots is slow. */
    Suite *suite = suite_create("node/registry");
    TCase *tcase = tcase_create("all");
    tcase_set_timeout(tcase, 60);
    tcase_add_test(tcase, a_token_is_fetched_once_and_reused);
    tcase_add_test(tcase, a_password_is_sent_on_challenge_but_not_on_redirect);
    tcase_add_test(tcase, each_login_of_a_pod_is_tried);
    tcase_add_test(tcase, ranges_are_requested_and_checked);
    tcase_add_loop_test(tcase, rejections_have_a_reason, 0, ARRAY_LENGTH(rejections));
    tcase_add_test(tcase, a_wrong_password_is_not_retried_forever);
    tcase_add_test(tcase, a_busy_registry_gets_a_backoff);
    tcase_add_loop_test(tcase, a_cached_tag_is_checked_with_head, 0, ARRAY_LENGTH(revalidations));
    tcase_add_loop_test(tcase, only_an_unchanged_index_spares_the_request_for_its_manifest, 0, 2);
    tcase_add_loop_test(tcase, only_the_node_names_credential_helpers, 0, ARRAY_LENGTH(helpers));
    tcase_add_test(tcase, redirect_loops_are_rejected);
    tcase_add_test(tcase, mirrors_are_tried_first);
    tcase_add_test(tcase, a_push_asks_for_a_token_that_allows_it);
    tcase_add_loop_test(tcase, a_wrong_configuration_is_rejected, 0, ARRAY_LENGTH(configs));
    tcase_add_loop_test(tcase, a_local_registry_must_be_listed, 0, ARRAY_LENGTH(unlisted));
    ADD_PRIVILEGED_TEST(tcase, the_worker_asks_the_name_server_of_the_host);
    ADD_PRIVILEGED_TEST(tcase, a_host_with_a_dead_address_can_redirect);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
