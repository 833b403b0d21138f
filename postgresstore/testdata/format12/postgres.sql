CREATE TABLE public.fences (
    resource text NOT NULL,
    term bigint NOT NULL,
    CONSTRAINT fences_term_check CHECK ((term > 0))
);
CREATE TABLE public.leader_candidates (
    key text NOT NULL,
    id text NOT NULL,
    priority integer NOT NULL,
    until timestamp with time zone NOT NULL,
    listener text NOT NULL
)
WITH (fillfactor='50');
CREATE TABLE public.leader_elections (
    key text NOT NULL,
    record json NOT NULL,
    stamped timestamp with time zone,
    server text
)
WITH (fillfactor='50');
CREATE TABLE public.leader_events (
    key text NOT NULL,
    number bigint NOT NULL,
    at timestamp with time zone NOT NULL,
    event json NOT NULL
);
ALTER TABLE public.leader_events ALTER COLUMN number ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME public.leader_events_number_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE TABLE public.leader_terms (
    key text NOT NULL,
    term bigint NOT NULL
);
INSERT INTO public.fences VALUES ('reports', 7);
INSERT INTO public.leader_candidates VALUES ('nightly', 'worker', 0, '2027-01-03 14:58:32.644862+00', '');
INSERT INTO public.leader_candidates VALUES ('nightly', 'follower', 5, '2126-12-10 14:58:29.655466+00', '');
INSERT INTO public.leader_elections VALUES ('', '{}', '2027-01-03 14:58:24.623181+00', '1798988294.957229/774');
INSERT INTO public.leader_elections VALUES ('nightly', '{"Term":1798988307650014,"Claim":"OJKK55VWGN523N576GQIXJ5ZUS","Holder":"last","Host":"host-of-last","Since":"2027-01-03T14:58:27.65001484Z","TTL":2000000000,"Lease":2000000000,"Stamp":1798988307650014,"Address":"http://last:8080","AddressTerm":1798988307650014,"Run":{"Term":1798988307638142,"InstanceID":"worker","Hostname":"host-of-worker","Began":"2027-01-03T14:58:27.638142Z","Ended":"2027-01-03T14:58:27.639816441Z","Failed":false,"Result":"exit status 0","Per":1576800000000000000},"Undone":{"Term":1798988307645940,"InstanceID":"first","Hostname":"host-of-first","Began":"2027-01-03T14:58:27.645940142Z","Ended":"2027-01-03T14:58:27.649248266Z","Failed":true,"Result":"stopped","Per":1576800000000000000},"Deaf":{"Wait":2000000000,"Until":"2126-12-10T14:58:29.654683013Z"},"Keep":630720000000000000,"Pause":{"By":"dave","Since":"2027-01-03T14:58:27.656316Z","Until":"0001-01-01T00:00:00Z"},"Best":{"ID":"follower","Until":"2126-12-10T14:58:29.654683013Z","Priority":5}}', '2027-01-03 14:58:27.651411+00', '1798988294.957229/804');
INSERT INTO public.leader_events OVERRIDING SYSTEM VALUE VALUES ('nightly', 3, '2027-01-03 14:58:27.640823+00', '{"Kind":"begin","Term":1798988307638142,"Holder":"worker","Host":"host-of-worker"}');
INSERT INTO public.leader_events OVERRIDING SYSTEM VALUE VALUES ('nightly', 4, '2027-01-03 14:58:27.642495+00', '{"Kind":"end","Term":1798988307638142,"Holder":"worker","Reason":"the job is done","Drained":1000000,"MaxLength":2001000000,"Done":{"Failed":false,"Result":"exit status 0","Per":1576800000000000000}}');
INSERT INTO public.leader_events OVERRIDING SYSTEM VALUE VALUES ('nightly', 5, '2027-01-03 14:58:27.644762+00', '{"Kind":"pause","By":"alice","For":3600000000000}');
INSERT INTO public.leader_events OVERRIDING SYSTEM VALUE VALUES ('nightly', 6, '2027-01-03 14:58:27.646879+00', '{"Kind":"resume","By":"bob"}');
INSERT INTO public.leader_events OVERRIDING SYSTEM VALUE VALUES ('nightly', 7, '2027-01-03 14:58:27.648422+00', '{"Kind":"begin","Term":1798988307645940,"Holder":"first","Host":"host-of-first"}');
INSERT INTO public.leader_events OVERRIDING SYSTEM VALUE VALUES ('nightly', 8, '2027-01-03 14:58:27.64957+00', '{"Kind":"step-down","Term":1798988307645940,"Holder":"first","By":"carol"}');
INSERT INTO public.leader_events OVERRIDING SYSTEM VALUE VALUES ('nightly', 9, '2027-01-03 14:58:27.650346+00', '{"Kind":"end","Term":1798988307645940,"Holder":"first","Reason":"asked to step down","By":"carol","MaxLength":1999999858,"Done":{"Failed":true,"Result":"stopped","Per":1576800000000000000,"Undone":true}}');
INSERT INTO public.leader_events OVERRIDING SYSTEM VALUE VALUES ('nightly', 10, '2027-01-03 14:58:27.652206+00', '{"Kind":"begin","Term":1798988307650014,"Holder":"last","Host":"host-of-last"}');
INSERT INTO public.leader_events OVERRIDING SYSTEM VALUE VALUES ('nightly', 11, '2027-01-03 14:58:27.657137+00', '{"Kind":"pause","By":"dave"}');
INSERT INTO public.leader_terms VALUES ('nightly', 1798988307650014);
SELECT pg_catalog.setval('public.leader_events_number_seq', 11, true);
ALTER TABLE ONLY public.fences
    ADD CONSTRAINT fences_pkey PRIMARY KEY (resource);
ALTER TABLE ONLY public.leader_candidates
    ADD CONSTRAINT leader_candidates_pkey PRIMARY KEY (key, id);
ALTER TABLE ONLY public.leader_elections
    ADD CONSTRAINT leader_elections_pkey PRIMARY KEY (key);
ALTER TABLE ONLY public.leader_events
    ADD CONSTRAINT leader_events_pkey PRIMARY KEY (key, number);
ALTER TABLE ONLY public.leader_terms
    ADD CONSTRAINT leader_terms_pkey PRIMARY KEY (key);
