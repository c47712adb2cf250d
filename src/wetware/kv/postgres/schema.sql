-- The store's tables and functions in PostgreSQL. `setup.py` replaces the at sign and the names in braces.
--
-- Invariants:
--
-- 1. Writers lock `gate`, so revisions become visible in order. Each revision has a row in `changes`.
-- 2. A writer leaves the gate before its data is on disk. It then adds a row to `synced`, which becomes visible
--    only after the disk, and a synchronous standby, have everything before it. No response depends on a
--    revision beyond the last such row.
-- 3. Each request is one statement, and sends nothing while it holds the gate, so no client can block others.
-- 4. After each start of the server, the store serves nothing until its revision has skipped ahead (`enter`):
--    the server may have gone back in time.
-- 5. A row of `usage` is the sum of the usage records up to its `counted_to`.
--
-- The functions set the planner's options because their plans are cached while the tables are still small.
-- Any change to this file needs a new `SCHEMA_VERSION`, and a migration.

create table @.store (version int not null, name uuid not null, addresses text[] not null,
    trimmed bigint not null, restore text, timeline text);
insert into @.store values ({SCHEMA_VERSION}, gen_random_uuid(), '{}', 0);

-- Unlogged, so it is empty after a crash, on a promoted standby, and in a base backup.
create unlogged table @.server (run text not null, entered bigint not null);

create table @.gate ();

-- Keys are bytes: they sort without a collation, and internal ones contain zero bytes. Values are not
-- compressed, because that would happen under the gate.
create function @.create_items(name text) returns void language plpgsql as $$
begin
    execute format('create table @.%1$I (key bytea primary key, version bigint not null,
            created bigint not null, lease bigint not null, value bytea not null)
            with (fillfactor = 90, autovacuum_vacuum_scale_factor = 0.02);
        alter table @.%1$I alter value set storage external;
        create index on @.%1$I (lease) where lease <> 0', name);
end $$;
select @.create_items('items');

-- A null value is a deletion. The empty key marks the grant of a lease, and the key \xff the end of a skip.
-- Vacuum does not truncate these three tables, because that locks readers out.
create table @.changes (revision bigint, key bytea, value bytea, primary key (revision, key))
    with (autovacuum_vacuum_scale_factor = 0.05, vacuum_truncate = false, toast.vacuum_truncate = false);
alter table @.changes alter value set storage external;
insert into @.changes values (0, '', null);

-- Running totals after each batch. One row would grow slow while a backup keeps its old versions alive.
create table @.totals (revision bigint primary key, at timestamptz not null, keys bigint not null,
    bytes bigint not null, changes bigint not null, changed_bytes bigint not null)
    with (autovacuum_vacuum_scale_factor = 0.05, vacuum_truncate = false);
insert into @.totals values (0, now(), 0, 0, 0, 0);

create table @.synced (revision bigint not null)
    with (autovacuum_vacuum_scale_factor = 0.05, vacuum_truncate = false);
create index on @.synced (revision);
insert into @.synced values (0);

-- Leases end by a clock that stands still while no node can reach the database.
create table @.leases (number bigint primary key, seconds float8 not null, ends float8 not null,
    is_extended boolean not null default false) with (vacuum_truncate = false);
create table @.clock (seconds float8 not null, ticked timestamptz not null) with (vacuum_truncate = false);
insert into @.clock values (0, now());

create table @.usage (records bytea, prefix bytea, bytes bigint not null, counted_to bytea not null,
    primary key (records, prefix)) with (fillfactor = 50, vacuum_truncate = false);

-- A publication of all tables forbids updates and deletions in those without a key or an identity.
alter table @.store replica identity full;
alter table @.synced replica identity full;
alter table @.clock replica identity full;

-- --- durability

-- Changes with each start of the server, and in a dump's or a template's copy.
create function @.run() returns text language plpgsql stable as $$
begin
    return concat_ws(' ', extract(epoch from pg_postmaster_start_time()), '@.gate'::regclass::oid,
        (select oid from pg_database where datname = current_database()));
end $$;

-- Changes when a standby is promoted, or a backup is recovered from an archive.
create function @.timeline() returns text language plpgsql as $$
begin
    return left(pg_walfile_name(pg_current_wal_lsn()), 8);
exception when others then -- a service may hide its log
    return '';
end $$;

-- The wait is limited, because a backend goes on waiting after its node has given up.
create function @.lock_gate() returns void language plpgsql set lock_timeout = '{STALL_SECONDS}s' as $$
begin
    lock table @.gate in exclusive mode;
exception when lock_not_available then
    raise 'another session has blocked writes for {STALL_SECONDS} s: find it in pg_locks'
        using errcode = '{STALLED}';
end $$;

-- Returns the last durable revision.
create function @.durable() returns bigint language plpgsql stable as $$
declare last bigint;
begin
    select max(revision) into last from @.synced having max(revision) >= (
        select entered from @.server where run = @.run());
    if last is null then
        raise 'the server has restarted' using errcode = '{NOT_ENTERED}';
    end if;
    return last;
end $$;

-- Refuses to wait for a standby that others already wait for. Each waiter would keep a connection.
create function @.check_standby(durable bigint) returns void language plpgsql as $$
begin
    if (select at from @.totals where revision > durable order by revision limit 1)
        < clock_timestamp() - interval '{STALL_SECONDS} seconds'
    then
        if exists (select from pg_stat_activity where wait_event = 'SyncRep') then
            raise 'it waits for its synchronous standby: start that, or change synchronous_standby_names'
                using errcode = '{STALLED}';
        end if;
    end if;
end $$;

-- Makes the caller's commit wait until a revision is durable. That commit must be the one that ends the
-- statement: inside a procedure, statement_timeout would end the wait for the standby, and report success.
create function @.settle(wanted bigint) returns bigint language plpgsql strict {PLANS} as $$
declare durable bigint := (select max(revision) from @.synced);
begin
    if wanted > durable then
        if current_setting('synchronous_commit') in ('off', 'local') then
            set local synchronous_commit = on;
        end if;
        begin
            perform @.check_standby(durable);
            insert into @.synced values (wanted);
        exception when others then
            raise '%', sqlerrm using errcode = '{UNSETTLED}';
        end;
    end if;
    return wanted;
end $$;

-- Continues at the revision `target` or later. The caller holds the gate.
create function @.skip(target bigint) returns bigint language plpgsql as $$
declare t @.totals;
begin
    select * into t from @.totals order by revision desc limit 1;
    t.revision := greatest(t.revision + 1, target);
    t.at := clock_timestamp();
    insert into @.totals values (t.*);
    insert into @.changes values (t.revision, '\xff', null);
    delete from @.server;
    insert into @.server values (@.run(), t.revision);
    return t.revision;
end $$;

-- Opens the store after a start of the server. A server that has started under an address which no node has
-- used before is a copy, so the store gets a new name. On a new timeline, only the `remote` addresses count.
create procedure @.enter(target bigint, used text[], remote text[]) language plpgsql as $$
begin
    set local synchronous_commit = off;
    perform @.lock_gate();
    if not exists (select from @.server where run = @.run()) then
        perform @.skip(target);
        update @.store set name = gen_random_uuid(), addresses = used
            where not addresses && case when timeline = @.timeline() then used else remote end;
        update @.store set timeline = @.timeline();
        update @.leases set ends = (select seconds from @.clock) + seconds + {RECONNECT_SECONDS};
    end if;
    update @.store set addresses = array(select distinct unnest(addresses || used)) where not addresses @> used;
    commit;
    perform @.settle((select entered from @.server));
end $$;

-- --- writes

-- The bytes that a usage record, SIZE KEY, adds to the total of a prefix.
create function @.counted(record bytea, prefix bytea) returns bigint language sql immutable as $$
    select case when encode(substr(record, 1, position('\x20'::bytea in record)), 'escape') ~ '^[0-9]{1,15} $'
            and substr(record, position('\x20'::bytea in record) + 1, length(prefix)) = prefix
        then encode(substr(record, 1, position('\x20'::bytea in record)), 'escape')::bigint else 0 end $$;

create function @.is_usage_record(key bytea) returns boolean language sql immutable as $$
    select substr(key, 1, 6) = '\x0068656c642f'::bytea and length(key) > 32 $$; -- \0held/ACCOUNT/HASH

create function @.recount(record bytea, before bytea, after bytea) returns void language plpgsql as $$
begin
    update @.usage set bytes = bytes + @.counted(after, prefix) - @.counted(before, prefix)
        where records = substr(record, 1, length(record) - 32) and record <= counted_to
            and @.counted(after, prefix) <> @.counted(before, prefix);
end $$;

-- Adds some more of an account's records to the total of a prefix, so that no step holds the gate for long.
create function @.count_usage(account bytea, below bytea) returns void language plpgsql as $$
declare last bytea; added bigint; visited int; stop bytea := account || '\xff'::bytea;
begin
    insert into @.usage values (account, below, 0, account) on conflict do nothing;
    select counted_to into last from @.usage where records = account and prefix = below;
    select count(*), (array_agg(key order by key desc))[1],
            coalesce(sum(@.counted(value, below)) filter (where length(key) = length(account) + 32), 0)
        into visited, last, added
        from (select key, value from @.items where key > last and key < stop order by key limit {COUNT_STEP}) i;
    update @.usage set bytes = bytes + added, counted_to = case when visited < {COUNT_STEP} then stop else last end
        where records = account and prefix = below;
end $$;

-- Applies a batch of requests; see `writes.py` for the kinds of steps. For each request, the result has the
-- position of the step that refused it, or 0, and a number. The last element is the store's revision.
create function @.apply(kinds text[], keys bytea[], numbers bigint[], vals bytea[]) returns bigint[]
language plpgsql {PLANS} as $$
declare
    t @.totals; first_revision bigint; durable bigint; results bigint[] := '{}';
    revisions bigint[] := array_fill(null::bigint, array[cardinality(kinds)]);
    start int := 0; stop int; refused int := 0; amount bigint; wrote boolean := false;
    renewed bigint[] := '{}'; ended bigint[] := '{}';
    kind text; k bytea; n bigint; v bytea; old_size int; growth bigint; moment float8; passed float8;
    gone record;
begin
    perform @.lock_gate();
    durable := @.durable();
    select * into t from @.totals order by revision desc limit 1;
    first_revision := t.revision;
    if durable < first_revision then perform @.check_standby(durable); end if;
    for i in 1 .. cardinality(kinds) loop
        kind := kinds[i]; k := keys[i]; n := numbers[i]; v := vals[i];
        if kind = 'end' then
            if cardinality(ended) > 0 then
                delete from @.leases where number = any(ended);
                -- One update for each total: each further one would visit all the row's earlier versions.
                with deleted as (
                    delete from @.items where lease <> 0 and lease = any(ended) returning key, value,
                        case when @.is_usage_record(key) then substr(key, 1, length(key) - 32) end account
                ), logged as (
                    insert into @.changes select t.revision + 1, key, null from deleted
                ), freed as (
                    update @.usage u set bytes = u.bytes - f.bytes from (
                        select records, prefix, sum(@.counted(value, prefix)) bytes
                        from deleted join @.usage on records = account and key <= counted_to group by 1, 2) f
                    where (u.records, u.prefix) = (f.records, f.prefix)
                )
                select count(*) items, coalesce(sum(length(key)), 0) key_bytes,
                    coalesce(sum(length(value)), 0) value_bytes into gone from deleted;
                t.keys := t.keys - gone.items; t.bytes := t.bytes - gone.key_bytes - gone.value_bytes;
                t.changes := t.changes + gone.items; t.changed_bytes := t.changed_bytes + gone.key_bytes;
                wrote := wrote or gone.items > 0; ended := '{}';
            end if;
            t.revision := t.revision + wrote::int;
            results := array_append(results, refused::bigint);
            results := array_append(results, case when refused = 0 then t.revision else coalesce(amount, -1) end);
            start := i; refused := 0; wrote := false;
        elsif refused > 0 then
            continue;
        elsif kind = 'expect' then
            select version into amount from @.items where key = k;
            if coalesce(amount, 0) <> n then refused := i - start; end if;
        elsif kind = 'put' or kind = 'delete' then
            if @.is_usage_record(k) then perform @.recount(k, (select value from @.items where key = k), v); end if;
            if kind = 'delete' then
                delete from @.items where key = k returning length(value) into old_size;
                continue when not found;
                t.keys := t.keys - 1; t.bytes := t.bytes - length(k) - old_size;
            else
                update @.items i set version = t.revision + 1, lease = n, value = v where key = k
                    returning (select length(o.value) from @.items o where o.key = k) into old_size;
                if not found then
                    insert into @.items values (k, t.revision + 1, t.revision + 1, n, v);
                    t.keys := t.keys + 1; old_size := -length(k);
                end if;
                t.bytes := t.bytes + length(v) - old_size;
            end if;
            t.changes := t.changes + 1; t.changed_bytes := t.changed_bytes + length(k) + coalesce(length(v), 0);
            revisions[i] := t.revision + 1; wrote := true;
        elsif kind = 'lease' then
            if not exists (select from @.leases where number = n) then refused := i - start; end if;
        elsif kind = 'quota' then
            continue when t.bytes + 2 * {MAX_TRANSACTION_BYTES} <= n;
            stop := array_position(kinds, 'end', i) - 1;
            select sum(coalesce(length(w.key) + length(w.value), 0)
                    - coalesce((select length(o.key) + length(o.value) from @.items o where o.key = w.key), 0))
                into growth from unnest(keys[i + 1 : stop], vals[i + 1 : stop]) w (key, value);
            if growth > 0 and t.bytes + growth > n then refused := i - start; amount := t.bytes; end if;
        elsif kind = 'limit' then
            select bytes into amount from @.usage
                where records = k and prefix = v and counted_to = k || '\xff'::bytea;
            stop := array_position(kinds, 'end', i) - 1;
            select sum(@.counted(w.value, v) - @.counted(o.value, v)) into growth
                from unnest(kinds[i + 1 : stop], keys[i + 1 : stop], vals[i + 1 : stop]) w (step, key, value)
                left join lateral (select value from @.items where key = w.key offset 0) o on true
                where w.step in ('put', 'delete') and substr(w.key, 1, length(k)) = k;
            amount := amount + growth;
            if growth > 0 and (amount is null or amount > n) then refused := i - start; end if;
        elsif kind = 'count' then
            perform @.count_usage(k, v);
        elsif kind = 'grant' then
            insert into @.leases select t.revision + 1, n, seconds + n from @.clock;
            insert into @.changes values (t.revision + 1, '', null);
            t.changes := t.changes + 1; wrote := true;
        elsif kind = 'revoke' then
            ended := array_append(ended, n);
        elsif kind = 'renew' then
            renewed := array_append(renewed, n);
        elsif kind = 'tick' then
            -- A long pause is an outage, and hardly counts.
            select extract(epoch from clock_timestamp() - ticked) into passed from @.clock;
            update @.clock set ticked = clock_timestamp(),
                    seconds = seconds + case when passed between 0 and {MAX_TICK_SECONDS} then passed else 0.1 end
                returning seconds into moment;
            update @.leases set ends = moment + seconds, is_extended = false where number = any(renewed);
            if passed > {MAX_TICK_SECONDS} then -- once for each renewal, or frequent pauses would keep all leases
                update @.leases set ends = moment + {RECONNECT_SECONDS}, is_extended = true
                    where ends < moment + {RECONNECT_SECONDS} and not is_extended;
            end if;
            ended := array(select number from @.leases where ends < moment);
        end if;
    end loop;
    if t.revision > first_revision then
        insert into @.changes select * from unnest(revisions, keys, vals) c (revision) where revision is not null;
        t.at := clock_timestamp();
        insert into @.totals values (t.*);
    end if;
    return array_append(results, t.revision);
end $$;

create procedure @.write(kinds text[], keys bytea[], numbers bigint[], vals bytea[], inout results bigint[])
language plpgsql as $$
begin
    set local synchronous_commit = off;
    results := @.apply(kinds, keys, numbers, vals);
    commit;
    perform @.settle(results[cardinality(results)]);
end $$;

-- Drops the oldest changes, outside the gate. Returns whether more may be due.
create function @.trim(max_age float8, min_changes bigint, max_bytes bigint) returns boolean
language plpgsql {PLANS} as $$
declare low bigint; high bigint; first @.totals; last @.totals;
begin
    if not pg_try_advisory_xact_lock('@.changes'::regclass::oid::bigint) then return false; end if;
    set local synchronous_commit = off;
    select trimmed into low from @.store;
    select * into first from @.totals where revision >= low order by revision limit 1;
    select * into last from @.totals where revision <= @.durable() order by revision desc limit 1;
    select max(revision) into high
        from (select * from @.totals where revision > low and revision <= last.revision
            order by revision limit {STEP}) t
        where (changes - first.changes <= {STEP} and changed_bytes - first.changed_bytes <= {MAX_READ_BYTES}
                or revision = (select min(revision) from @.totals where revision > low))
            and (at < now() - make_interval(secs => max_age) and last.changes - changes >= min_changes
                or last.changed_bytes - changed_bytes + {ROW_BYTES} * (last.changes - changes) > max_bytes);
    if high is null then return false; end if;
    delete from @.changes where revision >= low and revision < high;
    delete from @.totals where revision >= low and revision < high;
    delete from @.synced where revision >= low and revision < high;
    update @.store set trimmed = high;
    return true;
end $$;

-- --- reads. The functions are stable, so each sees one moment.

-- The result of `get` and `page` is a header without a key, and then the items. The header's version is the
-- revision, which the caller settles. An item that does not fit into the result has no value.
create type @.found as (key bytea, value bytea, version bigint, created bigint, lease bigint);

create function @.read(wanted bytea[], with_values boolean, most int, budget bigint) returns setof @.found
language sql stable as $$
    select key, case when row_number() over w = 1 or row_number() over w <= most
            and sum(length(value)) over w <= budget then value end, version, created, lease
        from unnest(wanted) with ordinality k (wanted_key, place), lateral (
            select key, case when with_values then value else '' end as value, version, created, lease
            from @.items where key = wanted_key offset 0) i
        window w as (order by place rows unbounded preceding) $$;

create function @.get(wanted bytea[]) returns setof @.found language plpgsql stable {PLANS} as $$
declare durable bigint := @.durable(); needed bigint; most int := cardinality(wanted);
begin
    select max(revision) into needed from (select * from @.changes where revision > durable offset 0) c
        having bool_or(key = any(wanted));
    return next (null::bytea, null::bytea, coalesce(needed, durable), null::bigint, null::bigint);
    return query select * from @.read(wanted, true, most, {MAX_READ_BYTES});
end $$;

-- The items from `first` to before `stop` with versions above `since`. If the search has ended early, the
-- header's value is the last key that it has visited. The caller has found no such item at the revision `quiet`.
create function @.page(first bytea, stop bytea, most int, since bigint, quiet bigint, with_values boolean)
returns setof @.found language plpgsql stable {PLANS} as $$
declare durable bigint := @.durable(); needed bigint; chosen bytea[]; changed bigint; resume bytea;
begin
    select max(revision) into needed from (select * from @.changes where revision > durable offset 0) c
        having bool_or(key >= first and key < stop);
    if quiet >= (select entered from @.server) then since := quiet; end if; -- else the store may have gone back
    if since > 0 then -- null if the changes do not reach back that far
        changed := (select t.changes from @.totals t order by t.revision desc limit 1)
            - (select t.changes from @.totals t where t.revision <= since order by t.revision desc limit 1);
    end if;
    -- Visit the changes or the items, whichever are fewer.
    if changed <= 20 * {STEP}
        and exists (select from @.items where key >= first and key < stop order by key offset changed)
    then
        chosen := array(select k.key from (
                select distinct key from (select key from @.changes c where c.revision > since offset 0) c
                where key >= first and key < stop order by key offset 0) k,
            lateral (select from @.items where key = k.key and version > since offset 0) i
            order by k.key limit most + 1);
    else
        chosen := array(select key from (
                select key, version from @.items where key >= first and key < stop order by key limit {STEP}) i
            where version > since order by key limit most + 1);
        if cardinality(chosen) <= most and since > 0 then
            select key into resume from @.items where key >= first and key < stop
                order by key offset {STEP} - 1 limit 1;
        end if;
    end if;
    return next (null::bytea, resume, coalesce(needed, durable), null::bigint, null::bigint);
    return query select * from @.read(chosen, with_values, most, {MAX_TRANSACTION_BYTES});
end $$;

create function @.page_back(first bytea, stop bytea, most int)
returns setof @.found language plpgsql stable {PLANS} as $$
declare durable bigint := @.durable(); needed bigint;
begin
    select max(revision) into needed from (select * from @.changes where revision > durable offset 0) c
        having bool_or(key >= first and key < stop);
    return next (null::bytea, null::bytea, coalesce(needed, durable), null::bigint, null::bigint);
    return query select * from @.read(
        array(select key from @.items where key >= first and key < stop order by key desc limit most + 1),
        true, most, {MAX_TRANSACTION_BYTES});
end $$;

create function @.measure(first bytea, stop bytea, out keys bigint, out bytes bigint, out resume bytea)
language plpgsql stable {PLANS} as $$
begin
    select count(*), coalesce(sum(size), 0), (array_agg(key))[{STEP}] into keys, bytes, resume
        from (select key, length(key) + length(value) size from @.items where key >= first and key < stop
            order by key limit {STEP}) i;
end $$;

-- The revision up to which one step reads the changes after `since`; null if the history lacks `since`.
create function @.reach(since bigint) returns bigint language plpgsql stable as $$
declare durable bigint := @.durable();
begin
    if since >= durable then return durable; end if;
    if not exists (select from @.changes where revision = since) then return null; end if;
    return (select max(revision) from (select revision from @.changes
        where revision > since and revision <= durable order by revision limit {STEP}) c);
end $$;

-- The events of whole revisions, for the keys in some ranges.
create function @.events(firsts bytea[], stops bytea[], since bigint, with_values boolean,
    out reached bigint, out keys bytea[], out vals bytea[], out revisions bigint[])
language plpgsql stable {PLANS} as $$
begin
    reached := @.reach(since);
    with matching as materialized (
        select revision, key, case when with_values or value is null then value else '' end as value
        from @.changes c where revision > since and revision <= reached
            and exists (select from unnest(firsts, stops) r (first, stop)
                where c.key >= first and c.key < stop offset 0)
        order by revision fetch first {MAX_PAGE_ITEMS} rows with ties
    ), cut as materialized (
        select coalesce(min(revision), reached) last from (
            select revision, count(*) over w events, sum(length(value)) over w size from matching
            window w as (order by revision)) m
        where events >= {MAX_PAGE_ITEMS} or size > {MAX_TRANSACTION_BYTES}
    )
    select (select last from cut), array_agg(key), array_agg(value), array_agg(revision)
        into reached, keys, vals, revisions
        from (select * from matching where revision <= (select last from cut) order by revision, key) m;
end $$;

-- The keys that have changed after `since`; null if the history lacks it. With `ring`, this tells the
-- other nodes to look too. A notification holds a lock of the whole server until its commit, so a write that
-- waits must not send it.
create function @.feed(since bigint, ring boolean, out reached bigint, out keys bytea[],
    out is_behind boolean)
language plpgsql {PLANS} as $$
begin
    select r, array(select distinct key from @.changes where revision > since and revision <= r)
        into reached, keys from @.reach(since) r;
    if reached is null or reached < since then
        reached := @.durable();
        keys := null;
    end if;
    is_behind := reached < (select max(revision) from @.synced);
    if ring then
        set local synchronous_commit = off;
        perform pg_notify('@', '');
    end if;
end $$;

-- --- restores. The items are collected in the table `restored`, which then replaces `items`.

create function @.begin_restore(token text) returns void language plpgsql as $$
begin
    update @.store set restore = token;
    drop table if exists @.restored;
    perform @.create_items('restored');
end $$;

create function @.check_restore(token text) returns void language plpgsql as $$
begin
    if not exists (select from @.store where restore = token) then
        raise 'another restore has replaced this one' using errcode = '{REFUSED}';
    end if;
end $$;

create function @.add_restored(token text, keys bytea[], versions bigint[], creations bigint[], vals bytea[])
returns void language plpgsql as $$
begin
    set local synchronous_commit = off;
    lock table @.restored in row exclusive mode;
    perform @.check_restore(token);
    insert into @.restored select key, version, created, 0, value
        from unnest(keys, versions, creations, vals) i (key, version, created, value);
end $$;

create function @.abort_restore(token text) returns void language plpgsql as $$
begin
    update @.store set restore = null where restore = token;
    if found then drop table @.restored; end if;
end $$;

-- `checked` is a revision at which the store had no data. If it may have some now, nothing is done.
create procedure @.finish_restore(token text, checked bigint, target bigint, key_count bigint, size bigint,
    inout is_done boolean) language plpgsql as $$
begin
    set local synchronous_commit = off;
    set local lock_timeout = '{STALL_SECONDS}s';
    perform pg_advisory_xact_lock('@.changes'::regclass::oid::bigint);
    lock table @.gate in exclusive mode;
    perform from @.store for update;
    perform @.durable(), @.check_restore(token);
    is_done := not exists (select from @.items where version > checked
        and not (lease <> 0 and substr(key, 1, 1) = '\x00'::bytea));
    if not is_done then return; end if;
    drop table @.items;
    alter table @.restored rename to items;
    target := @.skip(target);
    update @.totals set keys = key_count, bytes = size where revision = target;
    delete from @.totals where revision < target;
    delete from @.changes where revision < target;
    delete from @.leases;
    delete from @.usage;
    update @.store set name = gen_random_uuid(), restore = null, trimmed = target;
    commit;
    perform @.settle(target);
    delete from @.synced where revision < target;
end $$;
