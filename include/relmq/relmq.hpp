/** @file
 * relmq for C++17: owners with destructors, lambdas as handlers, and errors as exceptions.
 *
 * This header only wraps the C headers, whose rules for threads, blocking and lifetimes apply. It adds these:
 * - A call that fails throws relmq::Error. So does a text with a NUL where C takes a string, which would be cut there.
 * - No exception crosses C. One from a handler or a step becomes RELMQ_RETRY, with its text as the reason.
 * - A std::string_view that a call returns is borrowed from its Delivery or Parked.
 * - An owner can be moved, but not copied. After a move it can only be assigned to or destroyed.
 *
 * This function consumes a queue until another thread, or a signal handler, calls stop():
 *
 *     void count_orders(relmq::Consumer &consumer)
 *     {
 *             consumer.handle("orders", [](relmq::Delivery d, MYSQL *tx) {
 *                     if (d.body().empty())
 *                             return d.reject("the order is empty");
 *                     if (mysql_query(tx, "UPDATE counters SET n = n + 1") != 0)
 *                             throw std::runtime_error(mysql_error(tx));
 *                     return RELMQ_DONE;
 *             });
 *             consumer.run();
 *     }
 */
#ifndef RELMQ_RELMQ_HPP
#define RELMQ_RELMQ_HPP

#if __cplusplus < 201703L
#error "relmq/relmq.hpp needs C++17: compile with -std=c++17, or include the C headers"
#endif

#include <algorithm>
#include <chrono>
#include <exception>
#include <functional>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include <relmq/consumer.h>
#include <relmq/dlx.h>
#include <relmq/inbox.h>
#include <relmq/log.h>
#include <relmq/outbox.h>
#include <relmq/publisher.h>
#include <relmq/setup.h>
#include <relmq/step.h>
#include <relmq/version.h>

/** The C++ interface. */
namespace relmq
{

/** A failed call. what() is the text of its relmq_error. */
class Error : public std::runtime_error
{
public:
	/** Copies the record. */
	explicit Error(const relmq_error &record) : std::runtime_error(record.text), record_(record) {}
	/** The whole record, with the origin and the native number. */
	const relmq_error &record() const noexcept { return record_; }
	/** The result that the C function has returned. */
	relmq_code code() const noexcept { return record_.code; }
	/** The same call may succeed later. */
	bool may_retry() const noexcept { return (record_.flags & RELMQ_F_RETRY) != 0; }
	/** The transaction is gone: roll back, and start over. */
	bool transaction_lost() const noexcept { return (record_.flags & RELMQ_F_TX_LOST) != 0; }
	/** No later attempt helps. */
	bool is_fatal() const noexcept { return (record_.flags & RELMQ_F_FATAL) != 0; }

private:
	relmq_error record_;
};

/** Where the settings come from. An empty member is not given. */
struct Config {
	std::string file{};      /**< the path of a configuration file */
	std::string json{};      /**< the content of such a file, instead of `file` */
	std::string mysql_dsn{}; /**< overrides the configuration: see relmq_consumer_open() */
	std::string amqp_uri{};  /**< overrides the configuration, likewise */
};

/** A message to write. It owns its texts. Each member has the limits of relmq_msg, and an empty one its default. */
struct Message {
	std::string routing_key{};    /**< required */
	std::string body{};           /**< any bytes */
	std::string business_key{};   /**< messages of one key stay in order */
	std::string exchange{};       /**< empty: the default exchange, where `routing_key` names a queue */
	std::string content_type{};   /**< empty: application/octet-stream */
	std::string message_id{};     /**< empty: the library makes one */
	std::string type{};           /**< the AMQP property */
	std::string correlation_id{}; /**< empty: the message id is sent */
	std::string reply_to{};       /**< the AMQP property */
	std::string app_id{};         /**< the AMQP property */
	std::vector<std::pair<std::string, std::string>> headers{}; /**< names and values */
	std::chrono::milliseconds delay{};      /**< how long the message waits before it is published */
	std::chrono::milliseconds expiration{}; /**< a queue drops the message after this wait; 0: never */
	int priority = 0;                       /**< 0 to 255 */
	bool mandatory = true;                  /**< false: the message is dropped if no queue takes it */
};

/** @cond */
namespace detail
{

/* Calls a C function whose last parameter is the error. */
template <class Function, class... Args> void call(Function function, Args... args)
{
	relmq_error err{};
	if (function(args..., &err) != RELMQ_OK)
		throw Error(err);
}

template <auto close> struct Closer {
	template <class T> void operator()(T *handle) const noexcept { close(handle); }
};
template <class T, auto close> using Owner = std::unique_ptr<T, Closer<close>>;

template <class T, class... Params, class... Args> T *open(relmq_code (*function)(T **, Params...), Args... args)
{
	T *handle = nullptr;
	detail::call(function, &handle, args...);
	return handle;
}

[[noreturn]] inline void refuse(std::string_view why)
{
	relmq_error err{};
	err.code = RELMQ_EINVAL;
	why.copy(err.text, sizeof(err.text) - 1);
	throw Error(err);
}

inline const char *c_str(const std::string &text, const char *what)
{
	if (text.find('\0') != std::string::npos)
		refuse(std::string(what) + " contains a NUL: encode it, for example as hex");
	return text.c_str();
}

inline const char *or_null(const std::string &text, const char *what)
{
	return text.empty() ? nullptr : c_str(text, what);
}

inline std::optional<std::string_view> optional(const char *text) noexcept
{
	return text != nullptr ? std::optional<std::string_view>(text) : std::nullopt;
}

template <class T> std::string_view body(const void *(*read)(const T *, size_t *), const T *message) noexcept
{
	size_t len = 0;
	const void *bytes = read(message, &len);
	return { static_cast<const char *>(bytes), len };
}

template <class Struct> Struct sized() noexcept
{
	Struct zero{};
	zero.struct_size = sizeof(zero);
	return zero;
}

template <class Opts> Opts opts(const Config &config)
{
	auto o = sized<Opts>();
	o.config_file = or_null(config.file, "config: file");
	o.config = or_null(config.json, "config: json");
	o.mysql_dsn = or_null(config.mysql_dsn, "config: mysql_dsn");
	o.amqp_uri = or_null(config.amqp_uri, "config: amqp_uri");
	if (o.config_file != nullptr || o.config != nullptr)
		return o;
	if (o.mysql_dsn == nullptr && o.amqp_uri == nullptr)
		refuse("config: all members are empty: give a file, JSON, or the addresses");
	o.config = R"({"defaults":"0.7"})"; /* such a program has no file in which to confirm an upgrade */
	return o;
}

/* The result points into `from` and `headers`. */
inline relmq_msg message(const Message &from, std::vector<relmq_header> &headers)
{
	for (const auto &[name, value] : from.headers)
		headers.push_back({ c_str(name, "message: a header's name"), c_str(value, "message: a header") });
	auto m = sized<relmq_msg>();
	m.routing_key = or_null(from.routing_key, "message: routing_key");
	m.body = from.body.data();
	m.body_len = from.body.size();
	m.business_key = or_null(from.business_key, "message: business_key");
	m.exchange = or_null(from.exchange, "message: exchange");
	m.content_type = or_null(from.content_type, "message: content_type");
	m.message_id = or_null(from.message_id, "message: message_id");
	m.type = or_null(from.type, "message: type");
	m.correlation_id = or_null(from.correlation_id, "message: correlation_id");
	m.reply_to = or_null(from.reply_to, "message: reply_to");
	m.app_id = or_null(from.app_id, "message: app_id");
	m.headers = headers.data();
	m.header_count = headers.size();
	m.delay_ms = from.delay.count();
	m.expiration_ms = from.expiration.count();
	m.priority = from.priority;
	m.not_mandatory = from.mandatory ? 0 : 1;
	return m;
}

template <class Run> relmq_verdict retry_on_exception(relmq_delivery *d, const Run &run) noexcept
{
	try {
		return run();
	} catch (const std::exception &e) {
		relmq_delivery_reason(d, "%s", e.what());
	} catch (...) {
		relmq_delivery_reason(d, "the handler threw something that is no std::exception");
	}
	return RELMQ_RETRY;
}

/* For a callback on the caller's own thread: keeps its exception, to be thrown once C has returned. */
template <class Result, class Run>
Result keep_exception(std::exception_ptr &thrown, Result instead, const Run &run) noexcept
{
	try {
		return run();
	} catch (...) {
		thrown = std::current_exception();
	}
	return instead;
}

/* A C callback whose last argument points to a closure. */
template <class Closure, class... Args> auto callback(Args... args, void *closure) noexcept
{
	return (*static_cast<Closure *>(closure))(args...);
}

} // namespace detail
/** @endcond */

/** Set the log's sink once, before any other call: see relmq_log_fn. It is called as `sink(level, subject, text)` with
 *  two std::string_view, and kept until the process ends. If it throws, the line is dropped. */
template <class Sink> void set_log(relmq_log_level max, Sink sink)
{
	auto write = [](relmq_log_level level, const char *subject, const char *text, void *arg) noexcept {
		try {
			(*static_cast<const Sink *>(arg))(level, std::string_view(subject), std::string_view(text));
		} catch (...) {
			return;
		}
	};
	relmq_log_set(write, max, new Sink(std::move(sink)));
}

/** Create or update relmq's tables: see relmq_migrate(). */
inline void migrate(const Config &config)
{
	const auto opts = detail::opts<relmq_setup_opts>(config);
	detail::call(relmq_migrate, &opts);
}

/** Declare the configuration's queues, but set no policies: see relmq_declare(). */
inline void declare(const Config &config)
{
	const auto opts = detail::opts<relmq_setup_opts>(config);
	detail::call(relmq_declare, &opts);
}

/** Writes messages in the caller's transaction: see outbox.h. */
class Outbox
{
public:
	/** `db` is borrowed, and must outlive the writer. */
	explicit Outbox(MYSQL *db, std::string_view table = "message_outbox")
	    : handle_(detail::open(relmq_outbox_open, db, detail::c_str(std::string(table), "outbox: table")))
	{
	}
	/** Insert a message, and store its id in `id` if that is given. After an exception, do not commit. */
	void add(const Message &message, std::string *id = nullptr)
	{
		char made[RELMQ_ID_SIZE];
		std::vector<relmq_header> headers;
		const relmq_msg m = detail::message(message, headers);
		detail::call(relmq_outbox_add, get(), &m, id != nullptr ? made : nullptr);
		if (id != nullptr)
			*id = made;
	}
	/** The C handle; borrowed. */
	relmq_outbox *get() const noexcept { return handle_.get(); }

private:
	detail::Owner<relmq_outbox, relmq_outbox_close> handle_;
};

/** Applies a repeated request once: see inbox.h. */
class Inbox
{
public:
	/** `db` is borrowed, and must outlive the inbox. */
	Inbox(MYSQL *db, std::string_view consumer)
	    : handle_(detail::open(relmq_inbox_open, db, detail::c_str(std::string(consumer), "inbox: consumer")))
	{
	}
	/** Claim an id for the open transaction. False: the id is done already, so do not apply the request. */
	[[nodiscard]] bool claim(std::string_view id)
	{
		relmq_error err{};
		const relmq_code code = relmq_inbox_claim(get(), id.data(), id.size(), &err);
		if (code != RELMQ_OK && code != RELMQ_EDONE)
			throw Error(err);
		return code == RELMQ_OK;
	}
	/** The C handle; borrowed. */
	relmq_inbox *get() const noexcept { return handle_.get(); }

private:
	detail::Owner<relmq_inbox, relmq_inbox_close> handle_;
};

/** The message that a handler gets: see consumer.h. Invalid once the handler returns. An empty text means "none". */
class Delivery
{
public:
	/** Borrows the delivery. */
	explicit Delivery(relmq_delivery *d) noexcept : d_(d) {}
	/** The message id, which a copy has too. */
	std::string_view id() const noexcept { return relmq_delivery_id(d_); }
	/** The business key. */
	std::string_view key() const noexcept { return relmq_delivery_key(d_); }
	/** The AMQP property `type`. */
	std::string_view type() const noexcept { return relmq_delivery_type(d_); }
	/** The work queue. */
	std::string_view queue() const noexcept { return relmq_delivery_queue(d_); }
	/** The AMQP property `reply_to`. */
	std::string_view reply_to() const noexcept { return relmq_delivery_reply_to(d_); }
	/** The AMQP property `correlation_id`. */
	std::string_view correlation_id() const noexcept { return relmq_delivery_correlation_id(d_); }
	/** The body's media type. */
	std::string_view content_type() const noexcept { return relmq_delivery_content_type(d_); }
	/** The body's encoding, such as "gzip". */
	std::string_view content_encoding() const noexcept { return relmq_delivery_content_encoding(d_); }
	/** The exchange to which the message was first published. */
	std::string_view exchange() const noexcept { return relmq_delivery_exchange(d_); }
	/** The routing key with which the message was first published. */
	std::string_view routing_key() const noexcept { return relmq_delivery_routing_key(d_); }
	/** The body's bytes, never decompressed. */
	std::string_view body() const noexcept { return detail::body(relmq_delivery_body, d_); }
	/** 1 for the first attempt. */
	unsigned attempt() const noexcept { return relmq_delivery_attempt(d_); }
	/** A header as text: see relmq_delivery_header(). */
	std::optional<std::string_view> header(std::string_view name) const
	{
		return detail::optional(relmq_delivery_header(d_, detail::c_str(std::string(name), "a header's name")));
	}

	/** Give the reason, and return RELMQ_REJECT. */
	[[nodiscard]] relmq_verdict reject(std::string_view reason) const noexcept
	{
		return because(reason, RELMQ_REJECT);
	}
	/** Give the reason, and return RELMQ_RETRY. For `after`, see relmq_delivery_retry_after(). */
	[[nodiscard]] relmq_verdict retry(std::string_view reason, std::chrono::milliseconds after = {}) const noexcept
	{
		relmq_delivery_retry_after(d_, after.count());
		return because(reason, RELMQ_RETRY);
	}
	/** Report an outage, and return RELMQ_RETRY: see relmq_delivery_pause_queue(). */
	[[nodiscard]] relmq_verdict pause_queue(std::string_view reason, std::chrono::milliseconds pause) const noexcept
	{
		relmq_delivery_pause_queue(d_, pause.count());
		return because(reason, RELMQ_RETRY);
	}
	/** Answer a saga's command, and return the handler's verdict: see relmq_delivery_saga_reply(). */
	[[nodiscard]] relmq_verdict saga_reply(std::string_view text) const
	{
		return relmq_delivery_saga_reply(d_, detail::c_str(std::string(text), "the saga's reply"));
	}
	/** Run `function(MYSQL *tx)`, which returns a verdict, unless the step is done: see relmq_step(). An `entity` of
	 *  std::nullopt stands for this message. */
	template <class Step>
	[[nodiscard]] relmq_verdict step(
	    std::optional<std::string_view> entity, std::string_view name, Step &&function) const
	{
		auto run = [&](MYSQL *tx) { return detail::retry_on_exception(d_, [&] { return function(tx); }); };
		return relmq_step(d_, entity ? detail::c_str(std::string(*entity), "step: entity") : nullptr,
		    detail::c_str(std::string(name), "step: name"), detail::callback<decltype(run), MYSQL *>, &run);
	}
	/** The C handle; borrowed. */
	relmq_delivery *get() const noexcept { return d_; }

private:
	relmq_verdict because(std::string_view reason, relmq_verdict verdict) const noexcept
	{
		const auto len = static_cast<int>(std::min<size_t>(reason.size(), size_t{ 2 } * RELMQ_REASON_SIZE));
		relmq_delivery_reason(d_, "%.*s", len, reason.empty() ? "" : reason.data());
		return verdict;
	}

	relmq_delivery *d_;
};

/** Call `handler(Delivery, MYSQL *tx)` from a relmq_handler_fn, such as a plugin's. An exception is a RELMQ_RETRY. */
template <class Handler> relmq_verdict call_handler(Handler &&handler, relmq_delivery *d, MYSQL *tx) noexcept
{
	Delivery delivery(d);
	return detail::retry_on_exception(d, [&] { return handler(delivery, tx); });
}

/** The session's prepared statement for a text; borrowed: see relmq_session_prepare(). */
inline MYSQL_STMT *prepare(MYSQL *tx, std::string_view sql)
{
	MYSQL_STMT *stmt = nullptr;
	detail::call(relmq_session_prepare, tx, detail::c_str(std::string(sql), "session: sql"), &stmt);
	return stmt;
}

/** The session's one object of type State, which its first use makes as `State(tx)`: see relmq_session_set().
 *  `relmq::session_state<relmq::Outbox>(tx)` is a handler's writer. */
template <class State> State &session_state(MYSQL *tx)
{
	static char key;
	if (void *kept = relmq_session_get(tx, &key))
		return *static_cast<State *>(kept);
	auto made = std::make_unique<State>(tx);
	detail::call(
	    relmq_session_set, tx, &key, made.get(), [](void *state) noexcept { delete static_cast<State *>(state); });
	return *made.release();
}

/** Run `function(MYSQL *tx)` as a step without a message: see relmq_step_on(). An exception from the function rolls the
 *  step back, and reaches the caller. */
template <class Step>
void step_on(MYSQL *db, std::string_view consumer, std::string_view entity, std::string_view name, Step &&function)
{
	relmq_error err{};
	std::exception_ptr thrown;
	auto run = [&](MYSQL *tx) { return detail::keep_exception(thrown, RELMQ_RETRY, [&] { return function(tx); }); };
	const relmq_code code = relmq_step_on(db, detail::c_str(std::string(consumer), "step: consumer"),
	    detail::c_str(std::string(entity), "step: entity"), detail::c_str(std::string(name), "step: name"),
	    detail::callback<decltype(run), MYSQL *>, &run, &err);
	if (thrown)
		std::rethrow_exception(thrown);
	if (code != RELMQ_OK)
		throw Error(err);
}

/** What a handler has answered to test_deliver(). */
struct Outcome {
	relmq_verdict verdict; /**< RELMQ_RETRY also after an exception */
	std::string reason;    /**< empty: the handler gave none */
};

/** For unit tests: call a handler as a worker does, without a broker: see relmq_test_deliver(). */
template <class Handler>
Outcome test_deliver(Handler &&handler, const Message &message, MYSQL *tx = nullptr, unsigned attempt = 1)
{
	char reason[RELMQ_REASON_SIZE];
	std::vector<relmq_header> headers;
	const relmq_msg m = detail::message(message, headers);
	auto run = [&](relmq_delivery *d, MYSQL *given) { return relmq::call_handler(handler, d, given); };
	const relmq_verdict verdict = relmq_test_deliver(
	    detail::callback<decltype(run), relmq_delivery *, MYSQL *>, &run, &m, attempt, tx, reason);
	if (verdict == relmq_verdict{})
		detail::refuse(reason);
	return { verdict, reason };
}

/** Runs handlers on the messages of queues: see consumer.h. */
class Consumer
{
public:
	/** Reads the configuration, and makes no connection. */
	explicit Consumer(const Config &config) : Consumer(detail::opts<relmq_consumer_opts>(config)) {}
	/** Takes the options of C as they are. */
	explicit Consumer(const relmq_consumer_opts &opts) : handle_(detail::open(relmq_consumer_open, &opts)) {}

	/** Register `handler(Delivery, MYSQL *tx)`, which returns a verdict: see relmq_handler_fn. The consumer keeps the
	 *  handler. Several threads call it at once, so it is called as const, and must lock what it changes. */
	template <class Handler> void handle(std::string_view queue, Handler handler)
	{
		auto one = [](relmq_delivery *d, MYSQL *tx, void *arg) noexcept {
			return relmq::call_handler(*static_cast<const Handler *>(arg), d, tx);
		};
		detail::call(relmq_consumer_handle, get(), detail::c_str(std::string(queue), "queue"), one,
		    keep(std::move(handler)));
	}
	/** The same with `batch(const std::vector<Delivery> &, MYSQL *tx)`: see relmq_batch_fn. */
	template <class Handler, class Batch> void handle(std::string_view queue, Handler handler, Batch batch)
	{
		using Both = std::pair<Handler, Batch>;
		auto one = [](relmq_delivery *d, MYSQL *tx, void *arg) noexcept {
			return relmq::call_handler(static_cast<const Both *>(arg)->first, d, tx);
		};
		auto many = [](relmq_delivery *const *ds, size_t n, MYSQL *tx, void *arg) noexcept {
			const Batch &function = static_cast<const Both *>(arg)->second;
			return detail::retry_on_exception(
			    ds[0], [&] { return function(std::vector<Delivery>(ds, ds + n), tx); });
		};
		detail::call(relmq_consumer_handle_batch, get(), detail::c_str(std::string(queue), "queue"), one, many,
		    keep(Both(std::move(handler), std::move(batch))));
	}
	/** Declare each queue that has a handler: see relmq_consumer_declare(). */
	void declare() { detail::call(relmq_consumer_declare, get()); }
	/** Consume until stop(). After RELMQ_ETIMEDOUT a handler still runs, so the handlers are never destroyed. End the
	 *  process then with std::_Exit(), before anything that they refer to is destroyed. */
	void run()
	{
		relmq_error err{};
		const relmq_code code = relmq_consumer_run(get(), &err);
		if (code == RELMQ_ETIMEDOUT)
			for (Kept &handler : handlers_)
				handler.get_deleter() = [](void *) {};
		if (code != RELMQ_OK)
			throw Error(err);
	}
	/** Ask run() to finish its work and return. Any thread; async-signal-safe. */
	void stop() noexcept { relmq_consumer_stop(get()); }
	/** The counters and the current state. Any thread. */
	relmq_consumer_stats stats() const noexcept
	{
		auto now = detail::sized<relmq_consumer_stats>();
		relmq_consumer_stats_get(get(), &now);
		return now;
	}
	/** The C handle; borrowed. */
	relmq_consumer *get() const noexcept { return handle_.get(); }

private:
	using Kept = std::unique_ptr<void, void (*)(void *)>;

	template <class T> void *keep(T object)
	{
		handlers_.push_back(Kept(new T(std::move(object)), [](void *kept) { delete static_cast<T *>(kept); }));
		return handlers_.back().get();
	}

	std::vector<Kept> handlers_{};
	detail::Owner<relmq_consumer, relmq_consumer_close> handle_;
};

/** The relay, which publishes the committed rows of the outbox: see publisher.h. */
class Publisher
{
public:
	/** Reads the configuration, and makes no connection. */
	explicit Publisher(const Config &config) : Publisher(detail::opts<relmq_publisher_opts>(config)) {}
	/** Takes the options of C as they are. */
	explicit Publisher(const relmq_publisher_opts &opts) : handle_(detail::open(relmq_publisher_open, &opts)) {}
	/** Publish until stop(). Call once. */
	void run() { detail::call(relmq_publisher_run, get()); }
	/** Ask run() to settle its rows and return. Any thread; async-signal-safe. */
	void stop() noexcept { relmq_publisher_stop(get()); }
	/** The counters and the current state. Any thread. */
	relmq_publisher_stats stats() const noexcept
	{
		auto now = detail::sized<relmq_publisher_stats>();
		relmq_publisher_stats_get(get(), &now);
		return now;
	}
	/** The C handle; borrowed. */
	relmq_publisher *get() const noexcept { return handle_.get(); }

private:
	detail::Owner<relmq_publisher, relmq_publisher_close> handle_;
};

/** Runs a Consumer or a Publisher on a thread, which the destructor stops and joins. */
template <class Part> class Running
{
public:
	/** `part` is borrowed, and must not be moved meanwhile. If its run() fails, also during the stop, the thread calls
	 *  `on_error(const Error &)`, which must not throw. No message moves after that, so let it end your service. */
	template <class OnError>
	[[nodiscard]] Running(Part &part, OnError on_error)
	    : part_(part), thread_(run<OnError>, std::ref(part), std::move(on_error))
	{
	}
	/** A thread has one owner. */
	Running(const Running &) = delete;
	/** A thread has one owner. */
	Running &operator=(const Running &) = delete;
	/** Waits for the work in progress, for about the part's shutdown_timeout at most. */
	~Running()
	{
		part_.stop();
		thread_.join();
	}

private:
	template <class OnError> static void run(Part &part, OnError on_error)
	{
		try {
			part.run();
		} catch (const Error &e) {
			on_error(e);
		}
	}

	Part &part_;
	std::thread thread_;
};

/** A parked message: see dlx.h. Invalid once the function that got it returns. An empty text means "none". */
class Parked
{
public:
	/** Borrows the message. */
	explicit Parked(const relmq_parked *m) noexcept : m_(m) {}
	/** The message id. */
	std::string_view id() const noexcept { return relmq_parked_id(m_); }
	/** The business key. */
	std::string_view key() const noexcept { return relmq_parked_key(m_); }
	/** The AMQP property `type`. */
	std::string_view type() const noexcept { return relmq_parked_type(m_); }
	/** Why the message was parked. */
	std::string_view reason() const noexcept { return relmq_parked_reason(m_); }
	/** The body's bytes. */
	std::string_view body() const noexcept { return detail::body(relmq_parked_body, m_); }
	/** The number of attempts made, at least 1. */
	unsigned attempts() const noexcept { return relmq_parked_attempts(m_); }
	/** A header as text: see relmq_parked_header(). */
	std::optional<std::string_view> header(std::string_view name) const
	{
		return detail::optional(relmq_parked_header(m_, detail::c_str(std::string(name), "a header's name")));
	}
	/** The C handle, for the other functions of dlx.h; borrowed. */
	const relmq_parked *get() const noexcept { return m_; }

private:
	const relmq_parked *m_;
};

/** Keeps, replays or drops parked messages: see dlx.h. */
class Dlx
{
public:
	/** Reads the configuration, and makes no connection. */
	explicit Dlx(const Config &config) : Dlx(detail::opts<relmq_dlx_opts>(config)) {}
	/** Takes the options of C as they are. */
	explicit Dlx(const relmq_dlx_opts &opts) : handle_(detail::open(relmq_dlx_open, &opts)) {}
	/** Call `decide(Parked)`, which returns a relmq_fate, for each parked message of a work queue. An exception from it
	 *  counts as RELMQ_ENOUGH, and then reaches the caller. */
	template <class Decide> relmq_dlx_counts each(std::string_view queue, Decide &&decide)
	{
		relmq_error err{};
		std::exception_ptr thrown;
		auto counts = detail::sized<relmq_dlx_counts>();
		auto run = [&](const relmq_parked *m) {
			return detail::keep_exception(thrown, RELMQ_ENOUGH, [&] { return decide(Parked(m)); });
		};
		const relmq_code code = relmq_dlx_each(get(), detail::c_str(std::string(queue), "queue"),
		    detail::callback<decltype(run), const relmq_parked *>, &run, &counts, &err);
		if (thrown)
			std::rethrow_exception(thrown);
		if (code != RELMQ_OK)
			throw Error(err);
		return counts;
	}
	/** Make each() return, now and in later calls. Any thread; async-signal-safe. */
	void stop() noexcept { relmq_dlx_stop(get()); }
	/** The C handle; borrowed. */
	relmq_dlx *get() const noexcept { return handle_.get(); }

private:
	detail::Owner<relmq_dlx, relmq_dlx_close> handle_;
};

} // namespace relmq

#endif
