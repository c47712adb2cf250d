%% The Erlang baseline. It reads commands from standard input, and answers each with one line of numbers
%% (microseconds, bytes or calls per second).
-module(beam).
-export([main/0, echo/0, idle/0, quit/0]).

main() ->
    case io:get_line("") of
        eof -> halt();
        Line ->
            Words = string:lexemes(string:trim(Line), " "),
            io:format("~s~n", [lists:join(" ", [io_lib:format("~p", [N]) || N <- obey(Words)])]),
            main()
    end.

quit() -> ok.
idle() -> receive stop -> ok end.

echo() ->
    receive {From, Ref, N} -> From ! {Ref, N + 1}, echo() end.

obey(["up"]) -> [1];
%% spawn_monitor until the 'DOWN': p50 and mean
obey(["spawn", Count]) ->
    timed(list_to_integer(Count), fun() -> {_, R} = spawn_monitor(fun() -> ok end), down(R) end);
obey(["remote", Node, Count]) ->
    Where = list_to_atom(Node),
    timed(list_to_integer(Count), fun() -> {_, R} = spawn_monitor(Where, ?MODULE, quit, []), down(R) end);
%% bytes per idle process: as reported by the VM, and by resident set size
obey(["memory", Count]) ->
    N = list_to_integer(Count),
    erlang:garbage_collect(),
    Own = erlang:memory(processes), Before = rss(),
    Pids = [spawn(?MODULE, idle, []) || _ <- lists:seq(1, N)],
    timer:sleep(200),
    Found = [(erlang:memory(processes) - Own) / N, (rss() - Before) / N],
    [Pid ! stop || Pid <- Pids],
    Found;
%% calls per second to a process on another node: sequential, and with 1,000 in flight
obey(["calls", Node, Count]) ->
    N = list_to_integer(Count),
    Pid = spawn(list_to_atom(Node), ?MODULE, echo, []),
    flight(Pid, 100),
    {One, _} = timer:tc(fun() -> [ask(Pid, I) || I <- lists:seq(1, N)] end),
    {Many, _} = timer:tc(fun() -> [flight(Pid, 1000) || _ <- lists:seq(1, 20)] end),
    exit(Pid, kill),
    [N / One * 1.0e6, 20 * 1000 / Many * 1.0e6];
%% waits for another node to go down, and returns the wall-clock time in seconds
obey(["watch", Node]) ->
    Pid = spawn(list_to_atom(Node), ?MODULE, idle, []),
    R = monitor(process, Pid),
    io:format("watching~n"),
    down(R),
    [erlang:system_time(microsecond) / 1.0e6].

down(R) -> receive {'DOWN', R, _, _, _} -> ok end.

ask(Pid, I) ->
    Ref = make_ref(),
    Pid ! {self(), Ref, I},
    receive {Ref, _} -> ok end.

flight(Pid, N) ->
    Refs = [begin Ref = make_ref(), Pid ! {self(), Ref, I}, Ref end || I <- lists:seq(1, N)],
    [receive {Ref, _} -> ok end || Ref <- Refs].

timed(N, Fun) ->
    {Whole, Times} = timer:tc(fun() -> [one(Fun) || _ <- lists:seq(1, N)] end),
    [lists:nth(N div 2 + 1, lists:sort(Times)) / 1000, Whole / N].

one(Fun) ->
    Began = erlang:monotonic_time(nanosecond),
    Fun(),
    erlang:monotonic_time(nanosecond) - Began.

rss() ->
    {ok, Text} = file:read_file("/proc/self/statm"),
    list_to_integer(lists:nth(2, string:lexemes(binary_to_list(Text), " "))) * 4096.
