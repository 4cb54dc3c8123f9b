/* What a client of the rig says and hears: one request, one whole response. */
#ifndef SHOAL_TESTS_API_CLIENT_H
#define SHOAL_TESTS_API_CLIENT_H

#include <jansson.h>

#include "rig.h"

struct response {
    int status;
    char *head;   /* status line and headers */
    char *text;   /* body, chunks joined */
    json_t *json; /* of it; NULL when it is none */
};

void response_free(struct response *response);
/* Takes the first response off what the connection has been sent; aborts the test when it is not
 * whole. */
void take_response(struct rig_connection *connection, struct response *ret_response);
/* On a connection of its own. `body` NULL: none. `content_type` NULL: application/json. */
void ask(struct rig *rig, const char *method, const char *url, const char *content_type,
         const char *body, struct response *ret_response);
/* At the door of Kubernetes clients, with a token (NULL: none) and further header lines, each with
 * its end. Returns the status. */
int ask_as(struct rig *rig, const char *token, const char *headers, const char *method,
           const char *url, const char *body, struct response *response);
/* Sends a request with its body; `headers` as above. */
void put_request(struct rig_connection *connection, const char *method, const char *url,
                 const char *headers, const char *body);
/* The string at a path of object members ("metadata.name"); "" when there is none. */
const char *at(const struct response *response, const char *path);
/* ask, then this status. The answer must be freed. */
#define EXPECT(rig, method, url, body, expected, response)                                         \
    do {                                                                                           \
        ask(rig, method, url, NULL, body, response);                                               \
        ck_assert_msg((response)->status == (expected), "%s %s: %d\n%s", method, url,              \
                      (response)->status, (response)->text);                                       \
    } while (0)

/* A Deployment "name" that asks for 100m. */
#define DEPLOYMENT(name, replicas)                                                                 \
    "{\"apiVersion\":\"apps/v1\",\"kind\":\"Deployment\",\"metadata\":{\"name\":\"" name           \
    "\"},\"spec\":{\"replicas\":" #replicas ",\"selector\":{\"matchLabels\":{\"app\":\"" name      \
    "\"}},\"template\":{\"metadata\":{\"labels\":{\"app\":\"" name                                 \
    "\"}},\"spec\":{\"containers\":[{\"name\":\"main\",\"image\":\"web:1\",\"resources\":{"        \
    "\"requests\":{\"cpu\":\"100m\"}}}]}}}}"
#define DEPLOYMENTS "/apis/apps/v1/namespaces/default/deployments"
#define PODS        "/api/v1/namespaces/default/pods"

#endif
