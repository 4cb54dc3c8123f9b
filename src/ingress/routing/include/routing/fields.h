/* Finds the headers and cookies on which routing decisions depend. */
#ifndef SHOAL_ROUTING_FIELDS_H
#define SHOAL_ROUTING_FIELDS_H

#include "http1/head.h"

/* These get the first value with that name, which points into `head`. They return false if there
 * is none. */
bool fields_find(const struct http1_head *head, const char *name, struct bytes *ret_value);
bool fields_find_cookie(const struct http1_head *head, const char *name, struct bytes *ret_value);

#endif
