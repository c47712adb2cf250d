"""The allow list of the interpreter's symbols for native modules that were built with Emscripten.

The interpreter contains wasi-libc. Emscripten's libc has the same function names, but many of its constants
and structures differ.

Invariants:

1. Each libc symbol of the interpreter is in exactly one of `SAME`, `TRANSLATED` and `REFUSED`.
2. A module is linked to a symbol of the interpreter only if the symbol is in `SAME`, or if it belongs to
   Python's C API and is in neither of the other lists. So a new libc symbol is refused until it is listed.

To classify a symbol, compare both libcs' headers: the sizes of its types, the layouts of its structures, and
the values of the constants that it takes or returns.

Source: the headers of Emscripten 5.0.3 (`pyemscripten_2026_0`), and of wasi-libc in wasi-sdk 33.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from wetware.wasm.linking.shared_library import SharedLibrary

__all__ = ["REFUSED", "SAME", "TRANSLATED", "TRANSLATION_PREFIX", "is_visible_to", "redirect_to_translations"]

TRANSLATION_PREFIX: Final = "emscripten:"
"""The prefix of the exports of `emscripten.library`."""
_PYTHON_PREFIXES: Final = ("Py", "_Py", "PY_")


def is_visible_to(library: SharedLibrary, name: str) -> bool:
    """Return whether a library may be linked to the interpreter's symbol of this name."""
    if not library.is_emscripten or name in SAME:
        return True
    return name.startswith(_PYTHON_PREFIXES) and name not in REFUSED and name not in TRANSLATED


def redirect_to_translations(library: SharedLibrary) -> None:
    """If a library is for Emscripten, make it import the translated functions from `emscripten.library`."""
    if library.is_emscripten:
        for index, each in enumerate(library.imports):
            if each.name in TRANSLATED and each.name not in library.exports:
                library.imports[index] = each._replace(name=TRANSLATION_PREFIX + each.name)


def _names(*groups: str) -> frozenset[str]:
    return frozenset(name for group in groups for name in group.split())


TRANSLATED: Final = _names(
    """
    PyErr_SetFromErrno PyErr_SetFromErrnoWithFilename PyErr_SetFromErrnoWithFilenameObject
    PyErr_SetFromErrnoWithFilenameObjects PyOS_getsig PyOS_setsig PyOS_snprintf PyOS_vsnprintf
    __errno_location asprintf clock clock_getres clock_gettime clock_nanosleep closedir dprintf faccessat
    fchmodat fcntl fegetexceptflag fprintf fstat fstatat futimens fwprintf getrusage inet_ntop inet_pton ioctl
    linkat lstat mkdirat mktime open openat perror poll posix_fadvise posix_fallocate printf
    pthread_attr_setschedparam pthread_cancel pthread_condattr_getclock pthread_condattr_setclock
    pthread_mutexattr_setprotocol readdir readlinkat renameat select signal snprintf sprintf stat strerror
    strerror_l strerror_r swprintf symlinkat timegm times unlinkat utimensat utimes vasprintf vdprintf
    vfprintf vfwprintf vprintf vsnprintf vsprintf vswprintf vwprintf wprintf
    """
)
"""The functions that `native/emscripten.c` translates."""

REFUSED: Final = _names(
    # Sockets and name resolution: address families, option numbers and `struct sockaddr` differ.
    """
    accept accept4 bind connect freeaddrinfo getaddrinfo gethostbyaddr gethostbyname getnameinfo getpeername
    getsockname getsockopt h_errno listen recvfrom sendto setsockopt shutdown socket
    """,
    # These pass `struct stat`, `struct dirent`, open flags, signal values or a variadic `long double`.
    """
    _Py_fstat _Py_fstat_noraise _Py_open _Py_open_noraise _Py_stat __sysv_signal alphasort bsd_signal
    futimesat nftw pselect scandir strfmon strfmon_l versionsort
    """,
    # Emscripten's headers do not declare these, so no module should import them.
    """
    _CLOCK_MONOTONIC _CLOCK_PROCESS_CPUTIME_ID _CLOCK_REALTIME _CLOCK_THREAD_CPUTIME_ID __EINVAL __ENOMEM
    __SIG_ERR __SIG_IGN __clock __crypt_blowfish __crypt_des __crypt_md5 __crypt_sha256 __crypt_sha512
    __fesetround __fmodeflags __init_ssp __intscan __lctrans_cur __mo_lookup __month_to_secs __optpos
    __optreset __strerror_l __xpg_strerror_r __year_to_secs alphasort64 creat64 fdclosedir fgetpos64 fopen64
    freopen64 fseeko64 fsetpos64 ftello64 fts_children fts_close fts_open fts_read fts_set glob64 globfree64
    nftw64 opendirat scandirat versionsort64
    """,
)
"""The symbols that are not translated. Calling such a function traps, and importing such data is an error."""

SAME: Final = _names(
    """
    _Exit _IO_feof_unlocked _IO_ferror_unlocked _IO_getc _IO_getc_unlocked _IO_putc _IO_putc_unlocked
    __assert_fail __ctype_b_loc __ctype_get_mb_cur_max __ctype_tolower_loc __ctype_toupper_loc __cxa_atexit
    __cxa_finalize __cxa_thread_atexit_impl __duplocale __fbufsize __fgetwc_unlocked __flbf __fpending
    __fpurge __fputwc_unlocked __freadable __freadahead __freading __freadptr __freadptrinc __freelocale
    __fseterr __fsetlocking __fwritable __fwriting __getdelim __getentropy __heap_base __heap_end __isalnum_l
    __isalpha_l __isatty __isblank_l __iscntrl_l __isdigit_l __isgraph_l __islower_l __isoc99_fscanf
    __isoc99_fwscanf __isoc99_scanf __isoc99_sscanf __isoc99_swscanf __isoc99_vfscanf __isoc99_vfwscanf
    __isoc99_vscanf __isoc99_vsscanf __isoc99_vswscanf __isoc99_vwscanf __isoc99_wscanf __isprint_l
    __ispunct_l __isspace_l __isupper_l __iswalnum_l __iswalpha_l __iswblank_l __iswcntrl_l __iswctype_l
    __iswdigit_l __iswgraph_l __iswlower_l __iswprint_l __iswpunct_l __iswspace_l __iswupper_l __iswxdigit_l
    __isxdigit_l __lgammal_r __libc_calloc __libc_free __libc_malloc __newlocale __nl_langinfo __nl_langinfo_l
    __overflow __posix_getopt __progname __progname_full __reallocarray __signgam __small_printf
    __stack_chk_fail __stack_chk_guard __stack_high __stack_low __strcasecmp_l __strcoll_l __strncasecmp_l
    __strtod_l __strtof_l __strtoimax_internal __strtol_internal __strtold_l __strtoll_internal
    __strtoul_internal __strtoull_internal __strtoumax_internal __strxfrm_l __tolower_l __toupper_l
    __towctrans_l __towlower_l __towupper_l __uflow __uselocale __wcscoll_l __wcsftime_l __wcsxfrm_l
    __wctrans_l __wctype_l __xpg_basename _environ _exit _flushlbf _pthread_cleanup_pop _pthread_cleanup_push
    a64l abort abs access acos acosf acosh acoshf acoshl acosl aligned_alloc arc4random arc4random_buf
    arc4random_uniform asctime asctime_r asin asinf asinh asinhf asinhl asinl at_quick_exit atan atan2 atan2f
    atan2l atanf atanh atanhf atanhl atanl atexit atof atoi atol atoll basename bcmp bcopy bsearch btowc bzero
    c16rtomb c32rtomb cabs cabsf cabsl cacos cacosf cacosh cacoshf cacoshl cacosl calloc carg cargf cargl
    casin casinf casinh casinhf casinhl casinl catan catanf catanh catanhf catanhl catanl catclose catgets
    catopen cbrt cbrtf cbrtl ccos ccosf ccosh ccoshf ccoshl ccosl ceil ceilf ceill cexp cexpf cexpl chdir
    chmod cimag cimagf cimagl clearenv clearerr clearerr_unlocked clog clogf clogl close confstr conj conjf
    conjl copysign copysignf copysignl cos cosf cosh coshf coshl cosl cpow cpowf cpowl cproj cprojf cprojl
    creal crealf creall creat crypt crypt_r csin csinf csinh csinhf csinhl csinl csqrt csqrtf csqrtl ctan
    ctanf ctanh ctanhf ctanhl ctanl ctime ctime_r difftime dirfd dirname div dlclose dlerror dlopen dlsym
    drand48 drem dremf duplocale ecvt encrypt environ erand48 erf erfc erfcf erfcl erff erfl errno exit exp
    exp10 exp10f exp10l exp2 exp2f exp2l expf expl explicit_bzero expm1 expm1f expm1l fabs fabsf fabsl fchmod
    fclose fcvt fdatasync fdim fdimf fdiml fdopen fdopendir feclearexcept fegetenv fegetround feholdexcept
    feof feof_unlocked feraiseexcept ferror ferror_unlocked fesetenv fesetexceptflag fesetround fetestexcept
    feupdateenv fflush fflush_unlocked ffs ffsl ffsll fgetc fgetc_unlocked fgetln fgetpos fgets fgets_unlocked
    fgetwc fgetwc_unlocked fgetws fgetws_unlocked fileno fileno_unlocked finite finitef floor floorf floorl
    fma fmaf fmal fmax fmaxf fmaxl fmemopen fmin fminf fminl fmod fmodf fmodl fmtmsg fnmatch fopen fopencookie
    fpathconf fpurge fputc fputc_unlocked fputs fputs_unlocked fputwc fputwc_unlocked fputws fputws_unlocked
    fread fread_unlocked free freelocale freopen frexp frexpf frexpl fscanf fseek fseeko fsetpos fstatvfs
    fsync ftell ftello ftime ftruncate fwide fwrite fwrite_unlocked fwscanf gai_strerror gcvt get_avphys_pages
    get_nprocs get_nprocs_conf get_phys_pages getc getc_unlocked getchar getchar_unlocked getcwd getdate
    getdate_err getdelim getdomainname getentropy getenv gethostid gethostname getline getopt getopt_long
    getopt_long_only getpagesize getpid getprotobyname getservbyname getservbyport getsubopt gettimeofday getw
    getwc getwc_unlocked getwchar getwchar_unlocked glob globfree gmtime gmtime_r hcreate hcreate_r hdestroy
    hdestroy_r hsearch hsearch_r hstrerror htonl htons hypot hypotf hypotl iconv iconv_close iconv_open ilogb
    ilogbf ilogbl imaxabs imaxdiv in6addr_any in6addr_loopback index inet_addr inet_aton inet_lnaof
    inet_makeaddr inet_netof inet_network inet_ntoa initstate insque iprintf isalnum isalnum_l isalpha
    isalpha_l isascii isatty isblank isblank_l iscntrl iscntrl_l isdigit isdigit_l isgraph isgraph_l islower
    islower_l isprint isprint_l ispunct ispunct_l isspace isspace_l isupper isupper_l iswalnum iswalnum_l
    iswalpha iswalpha_l iswblank iswblank_l iswcntrl iswcntrl_l iswctype iswctype_l iswdigit iswdigit_l
    iswgraph iswgraph_l iswlower iswlower_l iswprint iswprint_l iswpunct iswpunct_l iswspace iswspace_l
    iswupper iswupper_l iswxdigit iswxdigit_l isxdigit isxdigit_l j0 j0f j1 j1f jn jnf jrand48 l64a labs
    lcong48 ldexp ldexpf ldexpl ldiv lfind lgamma lgamma_r lgammaf lgammaf_r lgammal lgammal_r link llabs
    lldiv llrint llrintf llrintl llround llroundf llroundl localeconv localtime localtime_r log log10 log10f
    log10l log1p log1pf log1pl log2 log2f log2l logb logbf logbl logf logl lrand48 lrint lrintf lrintl lround
    lroundf lroundl lsearch lseek malloc malloc_usable_size mblen mbrlen mbrtoc16 mbrtoc32 mbrtowc mbsinit
    mbsnrtowcs mbsrtowcs mbstowcs mbtowc memccpy memchr memcmp memcpy memmem memmove mempcpy memrchr memset
    mkdir modf modff modfl mrand48 nan nanf nanl nanosleep nearbyint nearbyintf nearbyintl newlocale nextafter
    nextafterf nextafterl nexttoward nexttowardf nexttowardl nl_langinfo nl_langinfo_l nrand48 ntohl ntohs
    open_memstream open_wmemstream opendir optarg opterr optind optopt optreset pathconf posix_close
    posix_memalign pow pow10 pow10f pow10l powf powl pread preadv program_invocation_name
    program_invocation_short_name psignal pthread_attr_destroy pthread_attr_getdetachstate
    pthread_attr_getguardsize pthread_attr_getschedparam pthread_attr_getstack pthread_attr_getstacksize
    pthread_attr_init pthread_attr_setdetachstate pthread_attr_setguardsize pthread_attr_setstack
    pthread_attr_setstacksize pthread_barrier_destroy pthread_barrier_init pthread_barrier_wait
    pthread_barrierattr_destroy pthread_barrierattr_getpshared pthread_barrierattr_init
    pthread_barrierattr_setpshared pthread_cond_broadcast pthread_cond_destroy pthread_cond_init
    pthread_cond_signal pthread_cond_timedwait pthread_cond_wait pthread_condattr_destroy
    pthread_condattr_getpshared pthread_condattr_init pthread_condattr_setpshared pthread_create
    pthread_detach pthread_equal pthread_getattr_np pthread_getspecific pthread_join pthread_key_create
    pthread_key_delete pthread_mutex_consistent pthread_mutex_destroy pthread_mutex_getprioceiling
    pthread_mutex_init pthread_mutex_lock pthread_mutex_timedlock pthread_mutex_trylock pthread_mutex_unlock
    pthread_mutexattr_destroy pthread_mutexattr_getprotocol pthread_mutexattr_getpshared
    pthread_mutexattr_getrobust pthread_mutexattr_gettype pthread_mutexattr_init pthread_mutexattr_setpshared
    pthread_mutexattr_setrobust pthread_mutexattr_settype pthread_once pthread_rwlock_destroy
    pthread_rwlock_init pthread_rwlock_rdlock pthread_rwlock_timedrdlock pthread_rwlock_timedwrlock
    pthread_rwlock_tryrdlock pthread_rwlock_trywrlock pthread_rwlock_unlock pthread_rwlock_wrlock
    pthread_rwlockattr_destroy pthread_rwlockattr_getpshared pthread_rwlockattr_init
    pthread_rwlockattr_setpshared pthread_self pthread_setcancelstate pthread_setcanceltype
    pthread_setspecific pthread_spin_destroy pthread_spin_init pthread_spin_lock pthread_spin_trylock
    pthread_spin_unlock pthread_testcancel pthread_timedjoin_np pthread_tryjoin_np putc putc_unlocked putchar
    putchar_unlocked putenv puts putw putwc putwc_unlocked putwchar putwchar_unlocked pwrite pwritev qsort
    qsort_r quick_exit raise rand rand_r random read readlink readv realloc reallocarray realpath recv regcomp
    regerror regexec regfree remainder remainderf remainderl remove remque remquo remquof remquol rename
    rewind rewinddir rindex rint rintf rintl rmdir round roundf roundl sbrk scalb scalbf scalbln scalblnf
    scalblnl scalbn scalbnf scalbnl scanf sched_yield seed48 seekdir send setbuf setbuffer setenv setkey
    setlinebuf setlocale setstate setvbuf signgam significand significandf sin sincos sincosf sincosl sinf
    sinh sinhf sinhl sinl sleep sqrt sqrtf sqrtl srand srand48 srandom sscanf statvfs stderr stdin stdout
    stpcpy stpncpy strcasecmp strcasecmp_l strcasestr strcat strchr strchrnul strcmp strcoll strcoll_l strcpy
    strcspn strdup strftime strftime_l strlcat strlcpy strlen strncasecmp strncasecmp_l strncat strncmp
    strncpy strndup strnlen strpbrk strptime strrchr strsep strsignal strspn strstr strtod strtod_l strtof
    strtof_l strtoimax strtok strtok_r strtol strtold strtold_l strtoll strtoul strtoull strtoumax strverscmp
    strxfrm strxfrm_l swab swscanf symlink sysconf tan tanf tanh tanhf tanhl tanl tdelete tdestroy telldir
    tfind tgamma tgammaf tgammal thrd_current thrd_detach thrd_equal thrd_sleep time timespec_get toascii
    tolower tolower_l toupper toupper_l towctrans towctrans_l towlower towlower_l towupper towupper_l trunc
    truncate truncf truncl tsearch tss_get twalk uname ungetc ungetwc unlink unsetenv uselocale usleep utime
    vfscanf vfwscanf vscanf vsscanf vswscanf vwscanf wcpcpy wcpncpy wcrtomb wcscasecmp wcscasecmp_l wcscat
    wcschr wcscmp wcscoll wcscoll_l wcscpy wcscspn wcsdup wcsftime wcsftime_l wcslen wcsncasecmp wcsncasecmp_l
    wcsncat wcsncmp wcsncpy wcsnlen wcsnrtombs wcspbrk wcsrchr wcsrtombs wcsspn wcsstr wcstod wcstof wcstoimax
    wcstok wcstol wcstold wcstoll wcstombs wcstoul wcstoull wcstoumax wcswcs wcswidth wcsxfrm wcsxfrm_l wctob
    wctomb wctrans wctrans_l wctype wctype_l wcwidth wmemchr wmemcmp wmemcpy wmemmove wmemset write writev
    wscanf y0 y0f y1 y1f yn ynf
    """
)
"""The symbols that have the same ABI in both libcs.

Some of them are compatible although a type differs. For example, `gmtime_r` does not write the field that
WASI adds to `struct tm`, and WASI's `pthread_attr_t` and `fenv_t` are opaque and smaller.
"""
