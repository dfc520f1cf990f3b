//! The last hour of topics' rates and groups' lags, in memory: for each user, of what that user has looked at, asked in that
//! user's name. An hour after the last look nothing runs and nothing is kept.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::{Arc, Weak};
use std::time::Duration;

use client::{Client, ClientError};
use parking_lot::Mutex;
use views::History;
use web::User;

const HOUR_MS: i64 = 3_600_000;
/// Between two samples.
const PAUSE_MS: i64 = 15_000;
/// Over a shorter time no rate is told.
const SHORTEST_MS: i64 = 1000;
/// The window of a lag's trend, and its least span: about one auto-commit interval.
const TREND_MS: i64 = 90_000;
const TREND_SECONDS_MIN: f64 = 4.5;
/// The window for a lag that rises and falls with infrequent commits.
const LONG_TREND_MS: i64 = 300_000;
/// With these, all samples together take 25 MB at most. What was looked at longest ago gives way.
const USERS_MAX: usize = 16;
const TRACKS_MAX: usize = 400;

/// What is measured.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    /// The records that were ever written to it.
    Topic,
    /// Its lag.
    Group,
}

impl Kind {
    /// The figure of each name that the cluster tells one of.
    pub(super) async fn measure(
        self,
        client: &Client,
        names: &[String],
    ) -> Result<BTreeMap<String, i64>, ClientError> {
        if self == Kind::Topic {
            return views::topics::written(client, names).await;
        }
        let mut groups = client.list_groups(&[], &[]).await?;
        groups.retain(|group| names.contains(&group.id));
        let rows = views::groups::rows(client, &groups).await?;
        Ok(rows
            .into_iter()
            .filter(|row| !row.lag_is_partial)
            .filter_map(|row| Some((row.group, row.lag?)))
            .collect())
    }
}

/// A time, and the figure then.
type Sample = (i64, i64);

#[derive(Default)]
struct Track {
    looked_ms: i64,
    samples: VecDeque<Sample>,
    /// The two latest that are a second apart, so that who looks often sees the present.
    recent: [Option<Sample>; 2],
}

/// `None` over a topic that was made anew.
fn rate(before: Sample, after: Sample) -> Option<f64> {
    let (ms, records) = (after.0 - before.0, after.1.checked_sub(before.1)?);
    (ms > 0 && records >= 0).then(|| records as f64 * 1000.0 / ms as f64)
}

fn drops_after_a_rise(points: &[(f64, f64)]) -> Vec<f64> {
    points
        .windows(3)
        .filter(|it| it[1].1 > it[0].1.max(it[2].1))
        .map(|it| it[1].1 - it[2].1)
        .collect()
}

/// By least squares: a lag drops at each commit, so two samples would mislead. The last point is at zero.
fn slope(points: &[(f64, f64)]) -> Option<f64> {
    let mean = points.iter().map(|(seconds, _)| seconds).sum::<f64>() / points.len() as f64;
    let covariance: f64 = points.iter().map(|(seconds, lag)| (seconds - mean) * lag).sum();
    let variance: f64 = points.iter().map(|(seconds, _)| (seconds - mean).powi(2)).sum();
    (-points[0].0 >= TREND_SECONDS_MIN).then(|| covariance / variance)
}

impl Track {
    fn add(&mut self, sample: Sample) {
        let is_due = |last: Option<Sample>, pause: i64| last.is_none_or(|last| sample.0 - last.0 >= pause);
        if is_due(self.recent[1], SHORTEST_MS) {
            self.recent = [self.recent[1], Some(sample)];
        }
        if is_due(self.samples.back().copied(), PAUSE_MS) {
            self.samples.push_back(sample);
        }
        while self
            .samples
            .front()
            .is_some_and(|first| sample.0 - first.0 > HOUR_MS)
        {
            self.samples.pop_front();
        }
    }

    /// The change per second of a lag.
    fn trend(&self) -> Option<f64> {
        let last = self.recent[1]?;
        let [short, long] = [TREND_MS, LONG_TREND_MS].map(|window| {
            let earlier = self
                .samples
                .iter()
                .filter(|it| (1..=window).contains(&(last.0 - it.0)));
            Vec::from_iter(
                earlier
                    .chain([&last])
                    .map(|it| ((it.0 - last.0) as f64 / 1000.0, it.1 as f64 - last.1 as f64)),
            )
        });
        let commits = drops_after_a_rise(&long);
        if commits.len() < 2 || drops_after_a_rise(&short).is_empty() {
            return slope(&short);
        }
        // Less change over the whole window than one commit makes is no trend.
        slope(&long).map(|slope| {
            if commits.iter().any(|it| *it > (slope * long[0].0).abs()) {
                0.0
            } else {
                slope
            }
        })
    }

    fn history(&self, kind: Kind) -> History {
        let newer = self.recent[1].filter(|it| self.samples.back().is_none_or(|last| it.0 > last.0));
        let all: Vec<Sample> = self.samples.iter().copied().chain(newer).collect();
        let (times_ms, values) = match kind {
            Kind::Group => all.iter().map(|(ms, lag)| (*ms, *lag as f64)).unzip(),
            Kind::Topic => all
                .iter()
                .zip(all.iter().skip(1))
                .filter_map(|(before, it)| Some((it.0, rate(*before, *it)?)))
                .unzip(),
        };
        History { times_ms, values }
    }
}

#[derive(Default)]
struct Tracks(BTreeMap<(Kind, String), Track>);

impl Tracks {
    fn look(&mut self, kind: Kind, name: &str, sample: Sample) -> Option<f64> {
        let key = (kind, name.to_owned());
        if self.0.len() >= TRACKS_MAX && !self.0.contains_key(&key) {
            let oldest = self.0.iter().min_by_key(|(_, it)| it.looked_ms)?.0.clone();
            self.0.remove(&oldest);
        }
        let track = self.0.entry(key).or_default();
        track.looked_ms = sample.0;
        track.add(sample);
        match kind {
            Kind::Topic => rate(track.recent[0]?, track.recent[1]?),
            Kind::Group => track.trend(),
        }
    }

    fn forget_old(&mut self, now_ms: i64) {
        self.0.retain(|_, it| now_ms - it.looked_ms < HOUR_MS);
    }
}

struct Watch {
    user: User,
    looked_ms: i64,
    tracks: Tracks,
    /// Its task ends when this is gone.
    alive: Arc<()>,
}

type Watches = Mutex<HashMap<String, Watch>>;

/// Those of all users.
#[derive(Default)]
pub(super) struct Histories(Arc<Watches>);

fn now_ms() -> i64 {
    jiff::Timestamp::now().as_millisecond()
}

impl Histories {
    /// Notes a figure that a user has just been told, and goes on measuring it. By how much it grows a second.
    pub(super) fn note(&self, user: &User, kind: Kind, name: &str, figure: i64) -> Option<f64> {
        let mut watches = self.0.lock();
        if watches.len() >= USERS_MAX && !watches.contains_key(user.state_key()) {
            let oldest = watches.iter().min_by_key(|(_, it)| it.looked_ms)?.0.clone();
            watches.remove(&oldest);
        }
        let watch = watches.entry(user.state_key().to_owned()).or_insert_with(|| {
            let alive = Arc::new(());
            tokio::spawn(sample(
                Arc::downgrade(&self.0),
                user.state_key().to_owned(),
                Arc::downgrade(&alive),
            ));
            Watch {
                user: user.clone(),
                looked_ms: 0,
                tracks: Tracks::default(),
                alive,
            }
        });
        (watch.user, watch.looked_ms) = (user.clone(), now_ms());
        watch.tracks.look(kind, name, (watch.looked_ms, figure))
    }

    pub(super) fn of(&self, user: &User, kind: Kind, name: &str) -> History {
        let watches = self.0.lock();
        let track = watches
            .get(user.state_key())
            .and_then(|it| it.tracks.0.get(&(kind, name.to_owned())));
        track.map(|it| it.history(kind)).unwrap_or_default()
    }
}

async fn sample(watches: Weak<Watches>, name: String, alive: Weak<()>) {
    let pause = Duration::from_millis(PAUSE_MS.unsigned_abs());
    loop {
        tokio::time::sleep(pause).await;
        let Some(watches) = watches.upgrade() else { return };
        let (user, wanted) = {
            let mut watches = watches.lock();
            let Some(watch) = watches
                .get_mut(&name)
                .filter(|it| Arc::as_ptr(&it.alive) == alive.as_ptr())
            else {
                return;
            };
            watch.tracks.forget_old(now_ms());
            if watch.tracks.0.is_empty() {
                watches.remove(&name);
                return;
            }
            (watch.user.clone(), Vec::from_iter(watch.tracks.0.keys().cloned()))
        };
        // Nothing is asked in the name of who has signed out.
        if !user.is_still_valid().await {
            continue;
        }
        for kind in [Kind::Topic, Kind::Group] {
            let names: Vec<String> = wanted
                .iter()
                .filter(|it| it.0 == kind)
                .map(|it| it.1.clone())
                .collect();
            if names.is_empty() {
                continue;
            }
            let Ok(Ok(figures)) =
                tokio::time::timeout(pause, Box::pin(kind.measure(user.client(), &names))).await
            else {
                continue;
            };
            let (mut watches, now_ms) = (watches.lock(), now_ms());
            for (measured, figure) in figures {
                if let Some(track) = watches
                    .get_mut(&name)
                    .and_then(|it| it.tracks.0.get_mut(&(kind, measured)))
                {
                    track.add((now_ms, figure));
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_trend_of_a_lag_follows_its_recent_samples() {
        let mut tracks = Tracks::default();
        let mut look = |seconds: i64, lag| {
            tracks
                .look(Kind::Group, "g", (seconds * 1000, lag))
                .map(f64::round)
        };
        assert_eq!(
            [look(0, 1000), look(2, 1000), look(5, 1050)],
            [None, None, Some(10.0)]
        );
        let falling = Vec::from_iter((2..40).map(|step| look(step * 5, 5000 - step * 100)));
        assert_eq!(falling.last(), Some(&Some(-20.0)));
    }

    #[test]
    fn a_group_that_keeps_up_and_commits_once_a_minute_has_no_trend() {
        let mut tracks = Tracks::default();
        let trends = Vec::from_iter(
            (0..120).map(|step| tracks.look(Kind::Group, "g", (step * 5000, step % 12 * 500))),
        );
        assert_eq!(trends[48..], [Some(0.0); 72]);
    }

    #[test]
    fn an_hour_is_kept_however_often_one_looks() {
        let mut tracks = Tracks::default();
        let rates: Vec<_> = (0..20_000)
            .map(|half| tracks.look(Kind::Topic, "t", (half * 500, half * 5)))
            .collect();
        assert_eq!(
            (rates[1], rates[2], rates[19_999]),
            (None, Some(10.0), Some(10.0))
        );
        let history = tracks.0.values().next().unwrap().history(Kind::Topic);
        assert_eq!(history.values, [10.0; 240]);
        // Made anew.
        assert_eq!(tracks.look(Kind::Topic, "t", (10_001_000, 0)), None);
    }

    #[test]
    fn what_was_looked_at_longest_ago_gives_way_and_all_goes_after_an_hour() {
        let mut tracks = Tracks::default();
        for time in 0..1000 {
            tracks.look(Kind::Group, &time.to_string(), (time, 1));
        }
        assert_eq!(tracks.0.len(), TRACKS_MAX);
        tracks.forget_old(HOUR_MS + 599);
        assert_eq!(tracks.0.len(), TRACKS_MAX);
        tracks.forget_old(HOUR_MS + 999);
        assert!(tracks.0.is_empty());
    }
}
