/* Tests a stream against a socket on the loopback interface. */
#include <check.h>
#include <netinet/in.h>
#include <openssl/ssl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/bytes.h"
#include "tcp/stream.h"

static uv_loop_t loop;
static int listener;
static struct sockaddr_in address;
static struct tcp_stream *stream;
static struct buf events, *echoed;

static void on_open(void *user)
{
    buf_append_text(user, "open ");
}

static void on_data(void *user, struct bytes data)
{
    if (echoed != NULL)
        buf_append_bytes(echoed, data);
    else
        buf_printf(user, "[%.*s] ", (int)data.size_bytes, (const char *)data.data);
}

static void on_ended(void *user, int status)
{
    buf_append_text(user, uv_err_name(status));
}

static void set_up(void)
{
    socklen_t size = sizeof(address);
    address = (struct sockaddr_in){.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    listener = socket(AF_INET, SOCK_STREAM, 0);
    ck_assert(uv_loop_init(&loop) == 0 && bind(listener, (struct sockaddr *)&address, size) == 0 &&
              getsockname(listener, (struct sockaddr *)&address, &size) == 0);
}

static void open_stream(bool tls)
{
    const struct tcp_stream_options options = {.address = (struct sockaddr *)&address,
                                               .fd = -1,
                                               .tls = tls,
                                               .user = &events,
                                               .on_open = on_open,
                                               .on_data = on_data,
                                               .on_ended = on_ended};
    ck_assert_int_eq(tcp_stream_open(&loop, &options, &stream), 0);
}

/* Returns the server's end of a new stream, after sending `text` and the end of the output. */
static int serve(bool tls, const char *text)
{
    ck_assert_int_eq(listen(listener, 1), 0);
    open_stream(tls);
    const int fd = accept(listener, NULL, NULL);
    ck_assert(write(fd, text, strlen(text)) == (ssize_t)strlen(text) && shutdown(fd, SHUT_WR) == 0);
    return fd;
}

static void expect_events(const char *expected)
{
    uv_run(&loop, UV_RUN_DEFAULT);
    ck_assert_str_eq(buf_text(&events), expected);
    buf_fini(&events);
}

static void tear_down(void)
{
    ck_assert(close(listener) == 0 && uv_loop_close(&loop) == 0);
}

START_TEST(data_flows_in_both_directions)
{
    char received[8] = "";
    const int fd = serve(false, "pong");
    tcp_stream_write(stream, bytes_of_string("ping"));
    expect_events("open [pong] EOF");
    ck_assert_int_eq(read(fd, received, sizeof(received)), 4);
    ck_assert_str_eq(received, "ping");
}
END_TEST

START_TEST(reads_are_limited_and_suspended)
{
    (void)serve(false, "abcde");
    tcp_stream_limit_reads(stream, 0);
    expect_events("open ");
    tcp_stream_limit_reads(stream, 2);
    expect_events("[ab] [cd] [e] EOF");
}
END_TEST

START_TEST(a_refused_connection_never_opens)
{
    open_stream(false);
    expect_events("ECONNREFUSED");
}
END_TEST

START_TEST(a_failed_handshake_never_opens)
{
    (void)serve(true, "HTTP/1.1 400 Bad Request\r\n\r\n");
    expect_events("EPROTO");
}
END_TEST

#define ECHO_BYTES (16 << 20) /* More than the sockets hold. */

/* Echoes in a child process, and then sends `trailer` without encrypting it. */
static pid_t echo_tls(const char *trailer)
{
    ck_assert_int_eq(listen(listener, 1), 0);
    const pid_t pid = fork();
    if (pid != 0)
        return pid;
    char data[16384];
    SSL *ssl = SSL_new(SSL_CTX_new(TLS_server_method()));
    EVP_PKEY *key = EVP_PKEY_Q_keygen(NULL, NULL, "ED25519");
    X509 *certificate = X509_new();
    X509_gmtime_adj(X509_getm_notBefore(certificate), 0);
    X509_gmtime_adj(X509_getm_notAfter(certificate), 0);
    X509_set_pubkey(certificate, key);
    X509_sign(certificate, key, NULL);
    SSL_use_cert_and_key(ssl, certificate, key, NULL, 1);
    SSL_set_fd(ssl, accept(listener, NULL, NULL));
    SSL_set_accept_state(ssl);
    for (int total = 0, size; total < ECHO_BYTES; total += size)
        if ((size = SSL_read(ssl, data, sizeof(data))) <= 0 || SSL_write(ssl, data, size) != size)
            _exit(1);
    _exit(write(SSL_get_fd(ssl), trailer, strlen(trailer)) < 0);
}

START_TEST(tls_delivers_everything_and_then_how_it_ended)
{
    buf_auto_t sent = BUF_INIT, received = BUF_INIT;
    const pid_t server = echo_tls(_i == 0 ? "" : "not a record");
    for (uint64_t i = 0; sent.size_bytes < ECHO_BYTES; i++)
        buf_append(&sent, &i, sizeof(i));
    echoed = &received;
    open_stream(true);
    tcp_stream_write(stream, bytes_of_buf(&sent));
    expect_events(_i == 0 ? "EOF" : "EPROTO");
    echoed = NULL;
    ck_assert(bytes_equal(bytes_of_buf(&sent), bytes_of_buf(&received)));
    ck_assert(wait(NULL) == server && wait(NULL) < 0);
}
END_TEST

START_TEST(tls_has_a_worker_until_the_stream_closes)
{
    ck_assert_int_eq(listen(listener, 1), 0);
    open_stream(true);
    uv_run(&loop, UV_RUN_ONCE);
    ck_assert_int_eq(waitpid(-1, NULL, WNOHANG), 0);
    tcp_stream_close(stream);
    expect_events("");
    ck_assert_int_eq(waitpid(-1, NULL, WNOHANG), -1);
}
END_TEST

START_TEST(no_callback_follows_a_close)
{
    (void)serve(false, "pong");
    tcp_stream_write(stream, bytes_of_string("ping"));
    tcp_stream_close(stream);
    expect_events("");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node/tcp");
    TCase *tcase = tcase_create("stream");
    tcase_add_checked_fixture(tcase, set_up, tear_down);
    tcase_add_test(tcase, data_flows_in_both_directions);
    tcase_add_test(tcase, reads_are_limited_and_suspended);
    tcase_add_test(tcase, a_refused_connection_never_opens);
    tcase_add_test(tcase, a_failed_handshake_never_opens);
    tcase_add_test(tcase, tls_has_a_worker_until_the_stream_closes);
    tcase_add_test(tcase, no_callback_follows_a_close);
    suite_add_tcase(suite, tcase);
    tcase = tcase_create("bulk");
    tcase_set_timeout(tcase, 20);
    tcase_add_checked_fixture(tcase, set_up, tear_down);
    tcase_add_loop_test(tcase, tls_delivers_everything_and_then_how_it_ended, 0, 2);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
