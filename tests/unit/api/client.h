/* An HTTP client for the test rig, which sends one request and reads one complete response. */
#ifndef SHOAL_TESTS_API_CLIENT_H
#define SHOAL_TESTS_API_CLIENT_H

#include <jansson.h>

#include "tests/unit/api/rig.h"

struct response {
    int status;
    char *head;   /* Status line and headers. */
    char *text;   /* Body, with chunked encoding removed. */
    json_t *json; /* Parsed body; NULL if it is not JSON. */
};

void response_free(struct response *response);
/* Consumes the first response from the connection's output. Fails the test if it is incomplete. */
void take_response(struct rig_connection *connection, struct response *ret_response);
/* Sends a request on a new connection. `body` may be NULL. A NULL `content_type` means
 * application/json. */
void ask(struct rig *rig, const char *method, const char *url, const char *content_type,
         const char *body, struct response *ret_response);
/* Sends a request to the Kubernetes API listener and returns the status. `token` may be NULL.
 * `headers` holds additional CRLF-terminated header lines. */
int ask_as(struct rig *rig, const char *token, const char *headers, const char *method,
           const char *url, const char *body, struct response *response);
/* Sends a request with its body. `headers` holds additional CRLF-terminated header lines. */
void put_request(struct rig_connection *connection, const char *method, const char *url,
                 const char *headers, const char *body);
/* Returns the string at a dotted path such as "metadata.name", or "" if there is none. */
const char *at(const struct response *response, const char *path);
/* Sends a request and asserts its status. The caller must free the response. */
#define EXPECT(rig, method, url, body, expected, response)                                         \
    do {                                                                                           \
        ask(rig, method, url, NULL, body, response);                                               \
        ck_assert_msg((response)->status == (expected), "%s %s: %d\n%s", method, url,              \
                      (response)->status, (response)->text);                                       \
    } while (0)

/* A Deployment that requests 100m of CPU per pod. */
#define DEPLOYMENT(name, replicas)                                                                 \
    "{\"apiVersion\":\"apps/v1\",\"kind\":\"Deployment\",\"metadata\":{\"name\":\"" name           \
    "\"},\"spec\":{\"replicas\":" #replicas ",\"selector\":{\"matchLabels\":{\"app\":\"" name      \
    "\"}},\"template\":{\"metadata\":{\"labels\":{\"app\":\"" name                                 \
    "\"}},\"spec\":{\"containers\":[{\"name\":\"main\",\"image\":\"web:1\",\"resources\":{"        \
    "\"requests\":{\"cpu\":\"100m\"}}}]}}}}"
#define DEPLOYMENTS "/apis/apps/v1/namespaces/default/deployments"
#define PODS        "/api/v1/namespaces/default/pods"

#endif
