/* Parses the annotations that delegate the authentication of an Ingress to a server. */
#ifndef SHOAL_MODEL_DECODE_FORWARD_AUTH_H
#define SHOAL_MODEL_DECODE_FORWARD_AUTH_H

#include "model/decode/ingress_access.h"
#include "src/model/decode/derive.h"

/* These return true if the text is a valid value of auth-url, auth-signin,
 * auth-signin-redirect-param, auth-method and auth-response-headers. */
bool model_is_auth_url(const char *text);
bool model_is_signin_url(const char *text);
bool model_is_signin_parameter(const char *text);
bool model_is_auth_method(const char *text);
bool model_is_auth_response_fields(const char *text);

/* The annotations must be valid. */
struct model_forward_auth model_decode_forward_auth(struct derivation *decoder,
                                                    const struct model_pairs *annotations);

#endif
