/* Drives writes (write/stages.h): steps them, and satisfies their needs. */
#ifndef SHOAL_API_SERVER_WRITES_H
#define SHOAL_API_SERVER_WRITES_H

#include "src/api/write/stages.h"

/* Starts or resumes a write whose request has just passed the router's checks. May free it. */
void writes_run(struct write *write);

#endif
