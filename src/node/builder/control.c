/* The messages between the agent and a builder (build/builder.h). */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "base/json/dump.h"
#include "base/json_text.h"
#include "builder/builder.h"

void builder_send(int fd, json_t *message)
{
    char *text = json_dump_text(message, JSON_COMPACT);
    /* Send something even without a message, because the peer may be waiting for a reply. */
    const char *sent = text != NULL ? text : "null";
    while (send(fd, sent, strlen(sent), MSG_NOSIGNAL) < 0 && errno == EINTR)
        ;
    free(text);
    json_decref(message);
}

void builder_send_error(int fd, const struct error *error)
{
    struct error copy = *error;
    json_t *text = json_string(copy.message);
    if (text == NULL) { /* The message quotes a file name that is not UTF-8. */
        for (char *c = copy.message; *c != '\0'; c++)
            *c = (char)((unsigned char)*c < 0x80 ? *c : '?');
        text = json_string(copy.message);
    }
    builder_send(fd, json_pack("{s:o, s:i}", "error", text, "code", (int)error->code));
}

json_t *builder_receive(int fd, struct error *error)
{
    char text[BUILDER_MESSAGE_BYTES_MAX];
    ssize_t size_bytes = 0;
    while ((size_bytes = recv(fd, text, sizeof(text), 0)) < 0 && errno == EINTR)
        ;
    if (size_bytes <= 0) {
        error_set(error, ERROR_UNAVAILABLE, "the agent or its builder has exited");
        error->errnum = EPIPE;
        return NULL;
    }
    json_t *message = json_loadb(text, (size_t)size_bytes, 0, NULL);
    const json_t *failure = json_object_get(message, "error");
    if (json_is_object(message) && failure == NULL)
        return message;
    json_int_t code = json_integer_value(json_object_get(message, "code"));
    error_set(error,
              code > ERROR_NONE && code <= ERROR_INTERNAL ? (enum error_code)code : ERROR_INVALID,
              "%s", failure != NULL ? json_text(failure) : "an image name is not valid");
    json_decref(message);
    return NULL;
}
