//! The errors for commands that are not in the table.
//!
//! phpredis turns an error that begins with `ERR` into `false`, which frameworks take for success. So a command that Redis would run gets
//! `UNSUPPORTED`. What clients try when they connect, such as `CLUSTER INFO` or `CLIENT TRACKING`, keeps the `ERR` that they expect.

use bytes::Bytes;
use ticketrail_gateway::runtime::Notices;
use ticketrail_proto::error::Reason;

use crate::error::{Error, PAGE, quoted};
use crate::limits::QUOTED_BYTES_MAX;

static NOTICES: Notices = Notices::new("Redis client");

/// The other commands of Redis 8, without those that clients try when they connect.
const IN_REDIS: &str = "acl append bgrewriteaof bgsave bitcount bitfield bitfield_ro bitop bitpos bzmpop bzpopmax bzpopmin copy debug decr decrby delex \
    digest dump eval eval_ro evalsha evalsha_ro expiretime failover fcall fcall_ro function geoadd geodist geohash geopos georadius \
    georadius_ro georadiusbymember georadiusbymember_ro geosearch geosearchstore get getbit getdel getex getrange getset hdel hexists \
    hexpire hexpireat hexpiretime hget hgetall hgetdel hgetex hincrby hincrbyfloat hkeys hlen hmget hmset hpersist hpexpire hpexpireat \
    hpexpiretime hpttl hrandfield hscan hset hsetex hsetnx hstrlen httl hvals incr incrby incrbyfloat lastsave latency lcs lolwut \
    memory mget migrate monitor move mset msetex msetnx object pexpiretime pfadd pfcount pfdebug pfmerge pfselftest psetex psubscribe \
    psync publish pubsub punsubscribe randomkey rename renamenx replconf replicaof restore restore-asking sadd save scard script sdiff \
    sdiffstore set setbit setex setnx setrange shutdown sinter sintercard sinterstore sismember slaveof slowlog smembers smismember \
    smove sort sort_ro spop spublish srandmember srem sscan ssubscribe strlen subscribe substr sunion sunionstore sunsubscribe swapdb \
    sync touch unsubscribe unwatch wait waitaof watch xackdel xdelex zadd zcard zcount zdiff zdiffstore zincrby zinter zintercard \
    zinterstore zlexcount zmpop zmscore zpopmax zpopmin zrandmember zrange zrangebylex zrangebyscore zrangestore zrank zrem \
    zremrangebylex zremrangebyrank zremrangebyscore zrevrange zrevrangebylex zrevrangebyscore zrevrank zscan zscore zunion zunionstore";

/// The subcommands of `CLIENT` and `CONFIG` that programs rely on.
const SUBCOMMANDS_IN_REDIS: &str = "kill list pause reply resetstat rewrite set unblock unpause";

/// Clients match this error by its words. The log gets none of the request, which may be a secret.
pub(super) fn command(name: &[u8], arguments: &[Bytes]) -> Error {
    // Any web page can make a browser send a request to a local port, with commands in its body. Redis hangs up on these words, too.
    if name.eq_ignore_ascii_case(b"post") || name.eq_ignore_ascii_case(b"host:") {
        NOTICES.once("refused: an HTTP request came to the port for Redis");
        return Error::GONE;
    }
    NOTICES.once(&format!(
        "refused: an unknown command; there are only lists and streams here, as {PAGE} explains"
    ));
    // The commands of Redis's modules have a dot, as in `JSON.SET`.
    if is_among(name, IN_REDIS) || name.contains(&b'.') {
        return Error::unsupported(format_args!(
            "unknown command '{}': there are only lists and streams here",
            quoted(name)
        ));
    }
    let mut shown = String::new();
    for argument in arguments {
        let Some(room @ 1..) = QUOTED_BYTES_MAX.checked_sub(shown.len()) else {
            break;
        };
        shown += &format!("'{}' ", quoted(&argument[..argument.len().min(room)]));
    }
    Error::invalid(format_args!(
        "unknown command '{}', with args beginning with: {shown}",
        quoted(name)
    ))
}

pub(super) fn subcommand(family: &str, name: &[u8]) -> Error {
    let is_in_redis = matches!(family, "client" | "config") && is_among(name, SUBCOMMANDS_IN_REDIS);
    let (name, family) = (quoted(name), family.to_uppercase());
    let sentence = format!("unknown subcommand '{name}'. Try {family} HELP.");
    match is_in_redis {
        true => Error::new("UNSUPPORTED", sentence, Reason::NotYet),
        false => Error::invalid(sentence),
    }
}

fn is_among(name: &[u8], names: &str) -> bool {
    (names.split(' ')).any(|known| name.eq_ignore_ascii_case(known.as_bytes()))
}
