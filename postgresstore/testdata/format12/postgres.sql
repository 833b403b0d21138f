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
INSERT INTO public.leader_candidates VALUES ('nightly', 'worker', 0, '2027-01-03 15:40:00.955741+00', '');
INSERT INTO public.leader_candidates VALUES ('nightly', 'follower', 5, '2126-12-10 15:39:57.941591+00', '');
INSERT INTO public.leader_elections VALUES ('', '{}', '2027-01-03 15:39:52.90854+00', '1798990782.874871/774');
INSERT INTO public.leader_elections VALUES ('nightly', '{"Term":1798990795935574,"Claim":"H5OI7HM6IR7PHLZ5IKZQALFOK2","Holder":"last","Host":"host-of-last","Since":"2027-01-03T15:39:55.935574219Z","TTL":2000000000,"Lease":2000000000,"Stamp":1798990795935574,"Address":"http://last:8080","AddressTerm":1798990795935574,"Run":{"Term":1798990795919740,"InstanceID":"worker","Hostname":"host-of-worker","Began":"2027-01-03T15:39:55.91974Z","Ended":"2027-01-03T15:39:55.921108239Z","Failed":false,"Result":"exit status 0","Per":1576800000000000000},"Undone":{"Term":1798990795930310,"InstanceID":"first","Hostname":"host-of-first","Began":"2027-01-03T15:39:55.930310396Z","Ended":"2027-01-03T15:39:55.934815338Z","Failed":true,"Result":"stopped","Per":1576800000000000000},"Deaf":{"Wait":2000000000,"Until":"2126-12-10T15:39:57.939989861Z"},"Keep":630720000000000000,"Pause":{"By":"dave","Since":"2027-01-03T15:39:55.942911Z","Until":"0001-01-01T00:00:00Z"},"Best":{"ID":"follower","Until":"2126-12-10T15:39:57.939989861Z","Priority":5}}', '2027-01-03 15:39:55.936925+00', '1798990782.874871/804');
INSERT INTO public.leader_events OVERRIDING SYSTEM VALUE VALUES ('nightly', 3, '2027-01-03 15:39:55.922885+00', '{"Kind":"begin","Term":1798990795919740,"Holder":"worker","Host":"host-of-worker"}');
INSERT INTO public.leader_events OVERRIDING SYSTEM VALUE VALUES ('nightly', 4, '2027-01-03 15:39:55.927007+00', '{"Kind":"end","Term":1798990795919740,"Holder":"worker","Reason":"the job is done","Drained":1000000,"MaxLength":2001000000,"Done":{"Failed":false,"Result":"exit status 0","Per":1576800000000000000}}');
INSERT INTO public.leader_events OVERRIDING SYSTEM VALUE VALUES ('nightly', 5, '2027-01-03 15:39:55.929312+00', '{"Kind":"pause","By":"alice","For":3600000000000}');
INSERT INTO public.leader_events OVERRIDING SYSTEM VALUE VALUES ('nightly', 6, '2027-01-03 15:39:55.931122+00', '{"Kind":"resume","By":"bob"}');
INSERT INTO public.leader_events OVERRIDING SYSTEM VALUE VALUES ('nightly', 7, '2027-01-03 15:39:55.934049+00', '{"Kind":"begin","Term":1798990795930310,"Holder":"first","Host":"host-of-first"}');
INSERT INTO public.leader_events OVERRIDING SYSTEM VALUE VALUES ('nightly', 8, '2027-01-03 15:39:55.935135+00', '{"Kind":"step-down","Term":1798990795930310,"Holder":"first","By":"carol"}');
INSERT INTO public.leader_events OVERRIDING SYSTEM VALUE VALUES ('nightly', 9, '2027-01-03 15:39:55.935922+00', '{"Kind":"end","Term":1798990795930310,"Holder":"first","Reason":"asked to step down","By":"carol","MaxLength":2000000000,"Done":{"Failed":true,"Result":"stopped","Per":1576800000000000000,"Undone":true}}');
INSERT INTO public.leader_events OVERRIDING SYSTEM VALUE VALUES ('nightly', 10, '2027-01-03 15:39:55.938301+00', '{"Kind":"begin","Term":1798990795935574,"Holder":"last","Host":"host-of-last"}');
INSERT INTO public.leader_events OVERRIDING SYSTEM VALUE VALUES ('nightly', 11, '2027-01-03 15:39:55.943849+00', '{"Kind":"pause","By":"dave"}');
INSERT INTO public.leader_terms VALUES ('nightly', 1798990795935574);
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
