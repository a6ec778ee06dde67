//! A client of Kubernetes. It creates objects and watches them, like kubectl and the controllers.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use reqwest::{Client, Method, Response, StatusCode};
use serde_json::{Value, json};

/// The token of a cluster administrator.
pub const TOKEN: &str = "lab-kube-token";
const CONFIG_MAPS: &str = "/api/v1/namespaces/default/configmaps";
/// Time between two requests.
const INTERVAL: Duration = Duration::from_millis(100);
/// Time limit for a connection, for an answer, and for silence in the watch.
const PATIENCE: Duration = Duration::from_secs(1);
/// Time limit for everything that one [`Traffic`] does.
const LIMIT: Duration = Duration::from_mins(2);

/// Creates an object every 100 ms and watches for them, in its own thread.
pub struct Traffic {
    stop: Arc<AtomicBool>,
    thread: JoinHandle<Served>,
}

/// What the client experienced.
#[derive(Debug)]
pub struct Served {
    /// The longest time without a successful request.
    pub requests: Duration,
    /// The longest time without an event in the watch.
    pub events: Duration,
    /// Why requests failed. The client repeated each of them.
    pub failures: Vec<String>,
}

impl Traffic {
    pub fn start(address: &str) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let (server, over) = (Server::new(address, PATIENCE), Arc::clone(&stop));
        let thread = std::thread::spawn(move || blocking(serve(&server, &over)));
        std::thread::sleep(PATIENCE);
        Self { stop, thread }
    }

    /// Stops after a few more successful requests. Fails the test if the watch did not report each object once and in order.
    pub fn finish(self) -> Served {
        std::thread::sleep(PATIENCE);
        self.stop.store(true, Ordering::Relaxed);
        self.thread.join().unwrap()
    }
}

/// One apiserver, or the balancer in front of all.
struct Server {
    url: String,
    client: Client,
}

impl Server {
    fn new(address: &str, patience: Duration) -> Self {
        // This fails only if a provider is already installed.
        let _ = rustls::crypto::ring::default_provider().install_default();
        // A connection for each request, as with kubectl. The apiservers sign their own certificates.
        let client = Client::builder()
            .no_proxy()
            .pool_max_idle_per_host(0)
            .tls_danger_accept_invalid_certs(true)
            .connect_timeout(patience)
            .read_timeout(patience);
        Self { url: format!("https://{address}:6443"), client: client.build().unwrap() }
    }

    async fn ask(&self, method: Method, path: &str, body: &str) -> Result<Response, String> {
        let request = self.client.request(method, format!("{}{path}", self.url)).bearer_auth(TOKEN);
        let request = request.header("Content-Type", "application/json").body(body.to_owned());
        let answer = request.send().await.map_err(|error| format!("{error:?}"))?;
        // A repeated request may find that the first one created the object, although its answer was lost.
        if answer.status().is_success() || answer.status() == StatusCode::CONFLICT {
            Ok(answer)
        } else {
            Err(format!("{}: {}", answer.status(), text(answer).await?))
        }
    }
}

/// The status of an apiserver's `/readyz` for a caller without a token, such as the balancer.
pub fn readiness(address: &str) -> Result<u16, String> {
    // An apiserver asks etcd for 2 s.
    let server = Server::new(address, 5 * PATIENCE);
    let answer = blocking(async { server.client.get(format!("{}/readyz", server.url)).send().await });
    answer.map(|answer| answer.status().as_u16()).map_err(|error| format!("{error:?}"))
}

async fn text(answer: Response) -> Result<String, String> {
    answer.text().await.map_err(|error| format!("{error:?}"))
}

/// Runs a future on this thread.
fn blocking<F: Future>(future: F) -> F::Output {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(future)
}

async fn serve(server: &Server, stop: &Arc<AtomicBool>) -> Served {
    let started = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    let name = format!("lab-{}", started.as_millis());
    let both = async { tokio::join!(create(server, &name, stop), Watch::run(server, &name)) };
    let ((created, requests, failures), watch) =
        tokio::time::timeout(LIMIT, both).await.expect("the client cannot continue");
    assert_eq!(watch.seen, created, "the watch must report each object once and in order");
    Served { requests, events: watch.gap.longest, failures }
}

/// The longest time between two successes.
struct Gap {
    last: Instant,
    longest: Duration,
}

impl Gap {
    fn new() -> Self {
        Self { last: Instant::now(), longest: Duration::ZERO }
    }

    fn success(&mut self) {
        self.longest = self.longest.max(self.last.elapsed());
        self.last = Instant::now();
    }
}

/// Creates `NAME-0`, `NAME-1` and so on, and `NAME-last` at the end. Repeats requests that fail.
async fn create(server: &Server, name: &str, stop: &Arc<AtomicBool>) -> (Vec<String>, Duration, Vec<String>) {
    let (mut created, mut gap, mut failures) = (Vec::new(), Gap::new(), Vec::new());
    let last = format!("{name}-last");
    while created.last() != Some(&last) {
        // If the test fails, it drops its `Traffic`.
        let ends = stop.load(Ordering::Relaxed) || Arc::strong_count(stop) == 1;
        let object = if ends { last.clone() } else { format!("{name}-{}", created.len()) };
        let body = json!({ "metadata": { "name": object, "labels": { "client": name } } }).to_string();
        // A failed request may have created the object, so it is repeated even at the end.
        while let Err(why) = server.ask(Method::POST, CONFIG_MAPS, &body).await {
            failures.push(why);
            tokio::time::sleep(INTERVAL).await;
        }
        gap.success();
        created.push(object);
        tokio::time::sleep(INTERVAL).await;
    }
    (created, gap.longest, failures)
}

/// Follows the objects of a client, as controllers do: it lists them once and then watches from the version of the list.
struct Watch {
    seen: Vec<String>,
    /// The name of the last object.
    last: String,
    gap: Gap,
    /// The version of the last event or list. `None` if the objects must be listed.
    version: Option<String>,
}

impl Watch {
    /// Runs until `NAME-last` exists. If the connection breaks, continues after the last event.
    async fn run(server: &Server, name: &str) -> Self {
        let last = format!("{name}-last");
        let mut watch = Self { seen: Vec::new(), last, gap: Gap::new(), version: None };
        let objects = format!("{CONFIG_MAPS}?labelSelector=client%3D{name}");
        while !watch.is_complete() {
            let connection = match &watch.version {
                None => watch.list(server, &objects).await,
                Some(version) => {
                    let path = format!("{objects}&watch=1&resourceVersion={version}");
                    watch.follow(server, &path).await
                }
            };
            if connection.is_err() {
                tokio::time::sleep(INTERVAL).await;
            }
        }
        watch
    }

    async fn list(&mut self, server: &Server, path: &str) -> Result<(), String> {
        let list: Value =
            serde_json::from_str(&text(server.ask(Method::GET, path, "").await?).await?).unwrap();
        let mut objects: Vec<&Value> = list["items"].as_array().into_iter().flatten().collect();
        objects.sort_by_key(|object| version_of(object).parse::<u64>().unwrap());
        for object in objects {
            if !self.seen.contains(&name_of(object)) {
                self.see(object);
            }
        }
        self.version = Some(version_of(&list));
        Ok(())
    }

    /// Reads events until the connection ends or is silent for too long.
    async fn follow(&mut self, server: &Server, path: &str) -> Result<(), String> {
        let mut answer = server.ask(Method::GET, path, "").await?;
        let mut unread = Vec::new();
        while !self.is_complete()
            && let Some(bytes) = answer.chunk().await.map_err(|error| format!("{error:?}"))?
        {
            unread.extend_from_slice(&bytes);
            while let Some(end) = unread.iter().position(|byte| *byte == b'\n') {
                let event: Value = serde_json::from_slice(&unread[..end]).unwrap();
                unread.drain(..=end);
                if event["object"]["code"] == 410 {
                    // An apiserver that has just started does not know earlier events.
                    self.version = None;
                    return Ok(());
                }
                assert_eq!(event["type"], "ADDED", "{event}");
                self.see(&event["object"]);
                self.version = Some(version_of(&event["object"]));
            }
        }
        Ok(())
    }

    fn is_complete(&self) -> bool {
        self.seen.last() == Some(&self.last)
    }

    fn see(&mut self, object: &Value) {
        self.gap.success();
        self.seen.push(name_of(object));
    }
}

fn name_of(object: &Value) -> String {
    object["metadata"]["name"].as_str().unwrap().to_owned()
}

fn version_of(object: &Value) -> String {
    object["metadata"]["resourceVersion"].as_str().unwrap().to_owned()
}
