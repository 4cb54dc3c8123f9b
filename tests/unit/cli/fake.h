/* Runs command lines against a scripted agent over an in-memory transport. The test fails if
 * requests arrive in the wrong order, or if there are too many or too few. The client's pauses and
 * timeouts take no real time. */
#ifndef SHOAL_TESTS_CLI_FAKE_H
#define SHOAL_TESTS_CLI_FAKE_H

#include <check.h>
#include <stddef.h>

#include "base/array.h"
#include "base/buf.h"
#include "cli/cli.h"

/* 2026-01-31T12:00:00Z */
#define FAKE_NOW_WALL_MS ((wall_ms_t)1769860800000)

struct fake_exchange {
    /* Exact method and URL, such as "GET /api/v1/pods"; NULL matches any request. */
    const char *request;
    const char *contains; /* Required substring of the request body; NULL for none. */
    int status;           /* If 0, `body` is the raw response, including its head. */
    const char *headers;  /* Additional CRLF-terminated header lines; may be NULL. */
    const char *body;     /* NULL means empty. */
    bool chunked;         /* Sends each body byte in a separate chunk. */
    bool hang_up;         /* Closes the connection after the response. */
    uint32_t takes_ms;    /* Response delay. */
    bool early;           /* Responds as soon as the request head has arrived. */
    bool interrupts;      /* The client gets SIGINT while it waits for the response. */
};

struct fake_run {
    int code;
    char *out, *err;     /* Freed by fake_run_fini(). */
    size_t opened_count; /* Number of connections. */
    size_t body_bytes;   /* Total size of all request bodies. */
    bool body_was_chunked;
};

/* Number of response bytes delivered at a time; 0 means all. */
extern size_t fake_pieces;
extern const char *fake_input;               /* Contents of stdin; NULL means empty. */
extern bool fake_terminal;                   /* Whether stdout and stderr are terminals. */
extern bool fake_input_terminal;             /* Whether stdin is a terminal. */
extern const char *fake_server_variable;     /* $SHOAL_SERVER */
extern const char *fake_home;                /* $HOME */
extern const char *fake_user;                /* $USER */
extern const char *fake_editor;              /* $EDITOR */
extern uint32_t fake_editor_takes_ms;        /* Time that passes while it runs. */
extern const char *fake_kubeconfig_variable; /* $KUBECONFIG */
extern bool fake_runs_on_node;               /* Whether the user is root on a node. */
/* The addresses, token and TLS name that the last transport was created with. */
extern char fake_server[512];

/* The response to the list of namespaces with which a command for a project starts. It is not part
 * of the script. NULL means an empty list. */
extern const char *fake_namespaces;

/* The program under test. Tests may set its hooks. */
extern struct cli_program fake_program;

/* Runs a command line. `arguments` starts with the command and is NULL-terminated. */
struct fake_run fake_run_list(const struct fake_exchange *script, size_t script_count,
                              const char *const *arguments);
void fake_run_fini(struct fake_run *run);

#define FAKE_RUN(script, ...)                                                                      \
    fake_run_list((script), ARRAY_LENGTH(script), (const char *const[]){__VA_ARGS__, NULL})
/* Runs a command without an agent. Any request fails the test. */
#define FAKE_RUN_ALONE(...) fake_run_list(NULL, 0, (const char *const[]){__VA_ARGS__, NULL})

/* Installs a script for fake_transport_make(), for tests of the client itself. */
void fake_script(const struct fake_exchange *script, size_t script_count);
int fake_transport_make(uv_loop_t *loop, const struct cli_server *server,
                        struct cli_transport *ret_transport, struct error *error);
size_t fake_opened_count(void);
/* Fails the test unless the whole script was consumed. */
void fake_script_end(void);

/* Creates a file in the test's temporary directory and returns its path. */
const char *fake_file(const char *name, const char *text);
const char *fake_directory(void);

#define EXPECT_HAS(text, part)                                                                     \
    ck_assert_msg(strstr((text), (part)) != NULL, "expected \"%s\" in:\n%s", (part), (text))
#define EXPECT_HAS_NOT(text, part)                                                                 \
    ck_assert_msg(strstr((text), (part)) == NULL, "did not expect \"%s\" in:\n%s", (part), (text))

#endif
