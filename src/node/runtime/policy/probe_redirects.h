/* Decides which redirects an HTTP probe or hook follows. The rules are those of the kubelet. */
#ifndef SHOAL_RUNTIME_POLICY_PROBE_REDIRECTS_H
#define SHOAL_RUNTIME_POLICY_PROBE_REDIRECTS_H

#include "http1/url.h"

#define REDIRECT_CHAIN_MAX 10 /* Requests, including the first. */

/* The current request. Its host never changes. */
struct redirect_chain {
    struct http_url url;
    unsigned redirects_count;
    bool was_absolute; /* A Location had a scheme, so the action's own Host field no longer applies.
                        */
};

enum redirect_verdict {
    REDIRECT_FINAL, /* The response is no redirect, or leads to another host or to no HTTP URL. */
    REDIRECT_FOLLOW,
    REDIRECT_TOO_MANY,
};

/* Takes the response to the current request, and updates `chain` for REDIRECT_FOLLOW. `location`
 * may be NULL. */
enum redirect_verdict redirect_advance(struct redirect_chain *chain, int status,
                                       const char *location);

#endif
