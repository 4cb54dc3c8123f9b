/* Tests the S3 client against scripted responses. tests/release/repository uses real servers. */
#include <netinet/in.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/address_scope.h"
#include "base/array.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "os/file.h"
#include "repository/s3.h"
#include "src/node/repository/storage/backend.h"
#include "tests/lib/fake_clock.h"
#include "tests/lib/privileges.h"
#include "tests/unit/node/repository/fixture.h"

#define OK(body)              "HTTP/1.1 200 OK\r\n\r\n" body
#define FAILURE(status, code) "HTTP/1.1 " status " X\r\n\r\n<Error><Code>" code "</Code></Error>"
#define PAGE(contents)        OK("<ListBucketResult xmlns=\"x\">" contents "</ListBucketResult>")
#define DIRECTORY(name)       "<CommonPrefixes><Prefix>" name "</Prefix></CommonPrefixes>"
#define LAST                  "<IsTruncated>false</IsTruncated>"
#define MORE(token)                                                                                \
    "<IsTruncated>true</IsTruncated><NextContinuationToken>" token "</NextContinuationToken>"
/* Special responses. */
#define TRICKLE "trickle"
#define CANCEL  "cancel"

static struct {
    int fd;
    pthread_t thread;
    const char *const *responses;
    struct buf requests;
} server;
static struct storage *storage;
static atomic_bool cancelled;
static struct buf out;

static void respond(int fd, const char *response)
{
    char byte = 0;
    if (string_equal(response, CANCEL)) {
        atomic_store(&cancelled, true);
        (void)fd_read_full(fd, &byte, 1);
    } else if (string_equal(response, TRICKLE)) {
        struct pollfd hangup = {.fd = fd, .events = POLLRDHUP};
        (void)fd_write_all(fd, OK(""), strlen(OK("")));
        while (poll(&hangup, 1, 20) == 0)
            (void)fd_write_all(fd, "x", 1);
    } else {
        (void)fd_write_all(fd, response, strlen(response));
    }
}

/* Reads only the head of each request. */
static void *serve(void *unused)
{
    for (const char *const *response = server.responses; *response != NULL; response++) {
        int fd = accept4(server.fd, NULL, NULL, SOCK_CLOEXEC);
        size_t start = server.requests.size_bytes;
        for (char byte; strstr(buf_text(&server.requests) + start, "\r\n\r\n") == NULL &&
                        read(fd, &byte, 1) == 1;)
            buf_append_byte(&server.requests, (uint8_t)byte);
        respond(fd, *response);
        fd_close(fd);
    }
    return unused;
}

static struct storage_options options_for(const char *endpoint)
{
    return (struct storage_options){.s3 = {endpoint, "bucket", "some/prefix", .access_key_id = "id",
                                           .secret_access_key = "secret",
                                           .scopes = ADDRESS_SCOPES_ALL},
                                    .cancelled = &cancelled};
}

static void start(const char *const *responses, uint32_t idle_timeout_ms)
{
    char endpoint[32];
    struct sockaddr_in address = {AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t size_bytes = sizeof(address);
    server.fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    server.responses = responses;
    fake_clock_skip_sleeps();
    ck_assert(bind(server.fd, (struct sockaddr *)&address, size_bytes) == 0 &&
              listen(server.fd, 8) == 0 &&
              getsockname(server.fd, (struct sockaddr *)&address, &size_bytes) == 0 &&
              pthread_create(&server.thread, NULL, serve, NULL) == 0);
    TEXT_FORMAT(endpoint, "http://127.0.0.1:%u", ntohs(address.sin_port));
    struct storage_options options = options_for(endpoint);
    options.s3.idle_timeout_ms = idle_timeout_ms;
    EXPECT_OK(storage_open(&options, &storage, &failure));
}

/* Waits until all responses have been sent, and expects `text` in a request. */
static void finish(const char *text)
{
    ck_assert_int_eq(pthread_join(server.thread, NULL), 0);
    ck_assert_msg(strstr(buf_text(&server.requests), text) != NULL, "%s",
                  buf_text(&server.requests));
    storage_close(storage);
    buf_fini(&server.requests);
    buf_fini(&out);
}

static int get(size_t size_bytes)
{
    return storage->backend->read(storage, "file", (struct storage_range){7, size_bytes}, &out,
                                  &failure);
}

/* The example "Get Bucket (List Objects)" in the Amazon S3 API Reference. */
START_TEST(the_signature_matches_the_specification)
{
    const struct s3_credentials credentials = {
        (char[]){"us-east-1"}, (char[]){"AKIAIOSFODNN7EXAMPLE"},
        (char[]){"wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"}, (char[]){""}};
    const struct s3_signed_request request = {"GET", "examplebucket.s3.amazonaws.com",
                                              "/?max-keys=2&prefix=J", .now = 1369353600};
    s3_sign(&credentials, &request, &out);
    ck_assert_ptr_nonnull(strstr(
        buf_text(&out), "=34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7\r\n"));
    buf_fini(&out);
}
END_TEST

START_TEST(transient_failures_are_retried)
{
    start((const char *const[]){FAILURE("503", "SlowDown"),
                                "HTTP/1.1 206 X\r\nContent-Length: 4\r\n\r\nda", OK("data"), NULL},
          0);
    EXPECT_OK(get(4));
    ck_assert_str_eq(buf_text(&out), "data");
    finish("Range: bytes=7-10\r\n");
}
END_TEST

static const struct {
    const char *response;
    enum error_code code;
} final_failures[] = {
    {FAILURE("404", "NoSuchKey"), ERROR_NOT_FOUND},
    {FAILURE("404", "NoSuchBucket"), ERROR_INVALID},
    {"HTTP/1.1 404 X\r\n\r\n<html>", ERROR_INVALID},
    {FAILURE("301", "PermanentRedirect"), ERROR_INVALID},
    {FAILURE("403", "SignatureDoesNotMatch"), ERROR_DENIED},
    {FAILURE("403", "QuotaExceeded"), ERROR_NO_SPACE},
    {FAILURE("507", "\x1b[2J"), ERROR_NO_SPACE},
    {FAILURE("416", "InvalidRange"), ERROR_CORRUPT},
    {OK("the range was ignored"), ERROR_CORRUPT},
};

START_TEST(other_failures_are_final)
{
    start((const char *const[]){final_failures[_i].response, NULL}, 0);
    EXPECT_ERROR(get(4), final_failures[_i].code);
    ck_assert_ptr_null(strchr(failure.message, '\x1b'));
    finish("GET /bucket/some/prefix/file ");
}
END_TEST

START_TEST(a_rejection_during_an_upload_is_reported)
{
    const size_t size_bytes = (size_t)16 << 20;
    uint8_t *body = mem_alloc(size_bytes, 1);
    start((const char *const[]){"HTTP/1.1 507 X\r\nContent-Length: 0\r\n\r\n", NULL}, 0);
    EXPECT_ERROR(
        storage->backend->write(storage, "file", (struct bytes){body, size_bytes}, false, &failure),
        ERROR_NO_SPACE);
    mem_free(body);
    finish("Content-Length: 16777216\r\n");
}
END_TEST

START_TEST(attempts_and_their_duration_are_bounded)
{
    start((const char *const[]){"", "not HTTP\r\n\r\n", "", "", TRICKLE, TRICKLE, NULL}, 300);
    EXPECT_ERROR(get(0), ERROR_TIMEOUT);
    EXPECT_ERROR(get(0), ERROR_TIMEOUT);
    finish("GET ");
}
END_TEST

START_TEST(cancellation_stops_all_but_removals)
{
    start((const char *const[]){CANCEL, "HTTP/1.1 204 X\r\n\r\n", NULL}, 3600 * 1000);
    EXPECT_ERROR(get(0), ERROR_UNAVAILABLE);
    EXPECT_ERROR(get(0), ERROR_UNAVAILABLE);
    (void)storage->backend->remove(storage, "lock", &failure);
    finish("DELETE /bucket/some/prefix/lock ");
}
END_TEST

START_TEST(listings_follow_continuation_tokens)
{
    struct storage_names names;
    start(
        (const char *const[]){
            PAGE(DIRECTORY("some/prefix/v/b/") MORE("a&amp;/&#x3D;")), PAGE(MORE("empty page")),
            PAGE(DIRECTORY("some/prefix/v/a/") DIRECTORY("some/prefix/v/../") LAST), NULL},
        0);
    EXPECT_OK(storage_list_directories(storage, "v", &names, &failure));
    ck_assert(names.count == 2 && string_equal(names.items[0], "a"));
    storage_names_fini(&names);
    finish("?continuation-token=a%26%2F%3D&delimiter=%2F&list-type=2&prefix=some%2Fprefix%2Fv%2F ");
}
END_TEST

static const char *const bad_listings[] = {OK(""), OK("<ListBucketResult>" LAST), PAGE(""),
                                           PAGE(MORE("")), PAGE(DIRECTORY("other/") LAST)};

START_TEST(an_incomplete_listing_is_not_an_empty_one)
{
    struct storage_names names;
    start((const char *const[]){bad_listings[_i], NULL}, 0);
    EXPECT_ERROR(storage_list_directories(storage, "", &names, &failure), ERROR_CORRUPT);
    finish("prefix=some%2Fprefix%2F ");
}
END_TEST

START_TEST(options_cannot_inject_anything)
{
    struct storage_options bad[6];
    for (size_t i = 0; i < 6; i++)
        bad[i] = options_for("https://s3.example");
    bad[0].s3.access_key_id = "id\r\nX: y";
    bad[1].s3.bucket = "a?b";
    bad[2].s3.prefix = "../other";
    bad[3].s3.endpoint = "https://s3.example/path";
    bad[4].s3.secret_access_key = NULL;
    bad[5].s3.ca_pem = "text";
    for (size_t i = 0; i < 6; i++)
        EXPECT_ERROR(storage_open(&bad[i], &storage, &failure), ERROR_INVALID);
}
END_TEST

int main(void)
{
    test_leave_limited_root();
    Suite *suite = suite_create("S3");
    TCase *client = tcase_create("client");
    tcase_set_timeout(client, 30);
    tcase_add_test(client, the_signature_matches_the_specification);
    tcase_add_test(client, transient_failures_are_retried);
    tcase_add_loop_test(client, other_failures_are_final, 0, ARRAY_LENGTH(final_failures));
    tcase_add_test(client, a_rejection_during_an_upload_is_reported);
    tcase_add_test(client, attempts_and_their_duration_are_bounded);
    tcase_add_test(client, cancellation_stops_all_but_removals);
    tcase_add_test(client, listings_follow_continuation_tokens);
    tcase_add_loop_test(client, an_incomplete_listing_is_not_an_empty_one, 0,
                        ARRAY_LENGTH(bad_listings));
    tcase_add_test(client, options_cannot_inject_anything);
    suite_add_tcase(suite, client);
    return fixture_run(suite);
}
