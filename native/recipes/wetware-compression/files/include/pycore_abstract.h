/* A private function of CPython that the generated argument parsers call. */
#define _PyNumber_Index PyNumber_Index
