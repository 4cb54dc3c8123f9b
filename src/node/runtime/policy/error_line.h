/* Selects the line of a failed command's output that fits into a status. */
#ifndef SHOAL_RUNTIME_POLICY_ERROR_LINE_H
#define SHOAL_RUNTIME_POLICY_ERROR_LINE_H

#include "base/buf.h"

/* Returns the line that most likely says why the command failed, without surrounding white space:
 * the last one that mentions an error and is not indented like a stack frame, or else the last one
 * that is not blank. The result points into `output`, and is empty if all lines are blank. */
struct bytes telling_line(struct bytes output);

#endif
