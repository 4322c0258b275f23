/* test_unrouted.c - which refused rows publisher.unroutable drops or sets aside, and which wait whatever it says. */
#include <criterion/criterion.h>

#include "publisher/store/unroutable.h"

static relmq__settings settings = { .broker = RELMQ__BROKER_RABBITMQ };
static relmq__queue_binding paid = { .exchange = "shop", .routing_key = "order.paid", .recorded = true };
static relmq__unrouted unrouted;
static relmq__row row;

/* The row is an event without a subscriber that has come back, and such events are dropped. */
static void start(void)
{
	settings.publisher.unroutable.otherwise = RELMQ__UNROUTABLE_DROP;
	unrouted = (relmq__unrouted){ .settings = &settings, .bindings = { .all = &paid, .count = 1 }, .read_ms = 1 };
	relmq__repeats_init(&unrouted.log, RELMQ_LOG_INFO, "test");

	row = (relmq__row){ .msg = relmq__msg_new(), .outcome = RELMQ__REFUSED };
	cr_assert_not_null(row.msg);
	row.item = (relmq__item){ .exchange = amqp_cstring_bytes("shop"),
		.routing_key = amqp_cstring_bytes("order.viewed"),
		.refusal = RELMQ__REFUSED_RETURNED,
		.code = AMQP_NO_ROUTE };
}

static void stop(void)
{
	relmq__msg_free(row.msg);
	relmq__repeats_end(&unrouted.log);
	json_decref(unrouted.dropped);
}

TestSuite(unrouted, .init = start, .fini = stop);

static void expect_row_is_not_lost(void)
{
	relmq__outcome before = row.outcome;
	relmq__unrouted_judge(&unrouted, &row);

	cr_expect_eq(row.unroutable, RELMQ__UNROUTABLE_WAIT);
	cr_expect_eq(row.outcome, before);
	cr_expect_not(row.item.permanent);
	cr_expect_null(unrouted.dropped);
}

static void copy_to(const char *header, const char *routing_key)
{
	amqp_field_value_t key = { .kind = AMQP_FIELD_KIND_UTF8, .value.bytes = amqp_cstring_bytes(routing_key) };
	amqp_table_entry_t entry = { .key = amqp_cstring_bytes(header),
		.value = { .kind = AMQP_FIELD_KIND_ARRAY, .value.array = { .num_entries = 1, .entries = &key } } };
	amqp_basic_properties_t props = { ._flags = AMQP_BASIC_HEADERS_FLAG,
		.headers = { .num_entries = 1, .entries = &entry } };
	cr_assert(relmq__msg_set_props(row.msg, &props));
}

Test(unrouted, a_dropped_event_is_confirmed_and_counted)
{
	copy_to("CC", "order.liked");
	relmq__unrouted_judge(&unrouted, &row);

	cr_expect_eq(row.unroutable, RELMQ__UNROUTABLE_DROP);
	cr_expect_eq(row.outcome, RELMQ__CONFIRMED);
	cr_expect_eq(json_integer_value(json_object_get(unrouted.dropped, "shop/order.viewed")), 1);
}

Test(unrouted, an_event_that_is_set_aside_is_refused_for_good)
{
	settings.publisher.unroutable.otherwise = RELMQ__UNROUTABLE_SET_ASIDE;
	relmq__unrouted_judge(&unrouted, &row);

	cr_expect_eq(row.unroutable, RELMQ__UNROUTABLE_SET_ASIDE);
	cr_expect_eq(row.outcome, RELMQ__REFUSED);
	cr_expect(row.item.permanent);
	cr_expect_str_eq(row.item.reason, "set aside: 312 NO_ROUTE");
	cr_expect_null(unrouted.dropped);
}

Test(unrouted, an_event_waits_if_the_settings_say_so)
{
	settings.publisher.unroutable.otherwise = RELMQ__UNROUTABLE_WAIT;
	expect_row_is_not_lost();
}

Test(unrouted, a_message_for_a_missing_queue_waits)
{
	row.item.exchange = amqp_empty_bytes;
	expect_row_is_not_lost();
}

Test(unrouted, an_event_that_a_queue_has_refused_waits)
{
	row.item.refusal = RELMQ__REFUSED_NACK;
	expect_row_is_not_lost();
}

Test(unrouted, an_event_that_has_come_back_for_another_reason_waits)
{
	row.item.code = AMQP_NO_CONSUMERS;
	expect_row_is_not_lost();
}

Test(unrouted, an_event_whose_outcome_is_unknown_stays_so)
{
	row.outcome = RELMQ__UNKNOWN;
	expect_row_is_not_lost();
}

Test(unrouted, an_event_waits_until_the_bindings_are_read)
{
	unrouted.read_ms = 0;
	expect_row_is_not_lost();
}

/* The queue subscribes until `relmq setup --prune` has run. */
Test(unrouted, an_event_waits_for_a_recorded_binding_that_has_left_the_file)
{
	paid.dropped = true;
	row.item.routing_key = amqp_cstring_bytes("order.paid");
	expect_row_is_not_lost();
}

Test(unrouted, an_event_waits_for_a_subscriber_of_its_cc_or_bcc)
{
	copy_to("CC", "order.paid");
	expect_row_is_not_lost();

	copy_to("BCC", "order.paid");
	expect_row_is_not_lost();
}
