/* The names that a Compose service has in its networks (docs/adr/0328). An annotation of its
 * Services lists them as words KIND:NETWORK=NAME, which are separated by spaces. The pods that such
 * a Service selects are members of those networks. */
#ifndef SHOAL_MODEL_OBJECT_NETWORK_NAMES_H
#define SHOAL_MODEL_OBJECT_NETWORK_NAMES_H

#include "base/buf.h"

#define MODEL_ANNOTATION_NETWORK_NAMES "compose.shoal.dev/names"

/* The characters of a network and of a name, and the maximum length of each. */
#define MODEL_NETWORK_CHARS     "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
#define MODEL_NETWORK_CHARS_MAX 253

/* If a name is in several of a pod's networks, the first kind takes precedence. */
enum model_network_kind {
    /* "link": NETWORK is the label `app` of the only service of the project that sees the name. */
    MODEL_NETWORK_LINK,
    MODEL_NETWORK_PRIVATE, /* "private": the project's own network, with the usual name. */
    MODEL_NETWORK_SHARED,  /* "shared": it is external, or has an explicit name. */
};

struct model_network_name {
    enum model_network_kind kind;
    char network[MODEL_NETWORK_CHARS_MAX + 1], name[MODEL_NETWORK_CHARS_MAX + 1];
};

/* Parses the next word and advances `*text`. Returns false at the end or at an invalid word. */
bool model_network_names_next(const char **text, struct model_network_name *ret_name);
bool model_network_names_are_valid(const char *text);
/* Appends a word, unless the list has it. */
void model_network_names_add(struct buf *list, const struct model_network_name *name);
/* Returns true if the canonical Service has its project's prefix, and none of the names that it
 * lists. A DNS server without networks would answer those with another project's Service. */
bool model_network_names_are_needed(struct bytes service);

#endif
