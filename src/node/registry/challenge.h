/* Parses the WWW-Authenticate header (RFC 9110 11.6.1, Docker token authentication), without
 * I/O. */
#ifndef SHOAL_REGISTRY_CHALLENGE_H
#define SHOAL_REGISTRY_CHALLENGE_H

#define CHALLENGE_TEXT_BYTES_MAX 2048

/* Invariant: all strings are printable ASCII, and "" if absent. */
struct challenge {
    char realm[CHALLENGE_TEXT_BYTES_MAX]; /* For Bearer, the URL of the token service. */
    char service[CHALLENGE_TEXT_BYTES_MAX];
    char scope[CHALLENGE_TEXT_BYTES_MAX];
};

/* Finds the challenge for a scheme ("Bearer" or "Basic") in a header value, which may hold several.
 * Returns false if there is no valid one. */
bool challenge_find(const char *value, const char *scheme, struct challenge *ret_challenge);

#endif
