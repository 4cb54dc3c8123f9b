/* Expands $(NAME) in command, args and env values, as Kubernetes does. */
#ifndef SHOAL_MODEL_POD_EXPAND_H
#define SHOAL_MODEL_POD_EXPAND_H

#include "base/buf.h"

/* Returns the value of a variable, valid until the next call, or NULL if it is not defined. */
typedef const char *model_expand_lookup(const char *name, void *context);

/* Appends `text` with each $(NAME) that `lookup` defines replaced. Unknown references are left
 * unchanged. "$$" becomes "$", so "$$(NAME)" yields a literal $(NAME). Values are not expanded
 * recursively. */
void model_expand(const char *text, model_expand_lookup *lookup, void *context,
                  struct buf *expanded);

#endif
