/* With BZ_NO_STDIO, libbz2 calls this if one of its assertions fails. */
#include <stdlib.h>

void bz_internal_error(int code) { abort(); }
