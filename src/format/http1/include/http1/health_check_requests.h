/* Tells the requests that only monitor a server from those that use it (docs/adr/0120). */
#ifndef SHOAL_HTTP1_HEALTH_CHECK_REQUESTS_H
#define SHOAL_HTTP1_HEALTH_CHECK_REQUESTS_H

#include "base/buf.h"

/* Prometheus sends this field with every scrape, as do the scrapers that replace it. */
#define HTTP1_SCRAPE_FIELD "X-Prometheus-Scrape-Timeout-Seconds"

enum http1_purpose {
    HTTP1_PURPOSE_USE,
    HTTP1_PURPOSE_CHECK,   /* A health check or a scrape of metrics. */
    HTTP1_PURPOSE_LISTING, /* It asks a model server for its models or its version. */
};

/* `start` has the first bytes of a request, and may be truncated or not HTTP at all. It is only
 * compared with constant strings. Whatever is not recognized is HTTP1_PURPOSE_USE. */
enum http1_purpose http1_purpose_of(struct bytes start);

#endif
