//! Keys, certificates and kubeconfigs of a cluster.

use std::{fs, path::Path};

use anyhow::Result;
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair, KeyUsagePurpose,
    SanType,
};

use super::layout::Layout;

/// Users with a client certificate: file name, common name and organization.
pub const USERS: &[(&str, &str, &str)] = &[
    ("admin", "admin", "system:masters"),
    ("kubelet-client", "kubelet-client", "system:masters"),
    ("kube-controller-manager", "system:kube-controller-manager", ""),
    ("kube-scheduler", "system:kube-scheduler", ""),
    ("kube-proxy", "system:kube-proxy", ""),
];

/// Creates missing certificates, and a kubeconfig for each user.
pub fn ensure(layout: &Layout) -> Result<()> {
    let directory = layout.path("pki");
    if !directory.join("done").exists() {
        fs::create_dir_all(&directory)?;
        create(layout, &directory)?;
        fs::write(directory.join("done"), "")?;
    }
    for (user, _, _) in USERS {
        write_kubeconfig(layout, user)?;
    }
    for node in layout.nodes() {
        write_kubeconfig(layout, &node.user())?;
    }
    fs::copy(layout.path("admin.kubeconfig"), layout.kubeconfig())?;
    Ok(())
}

fn create(layout: &Layout, directory: &Path) -> Result<()> {
    let mut params = CertificateParams::default();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign, KeyUsagePurpose::DigitalSignature];
    params.distinguished_name.push(DnType::CommonName, "soak-ca");
    let ca_key = KeyPair::generate()?;
    let ca = params.self_signed(&ca_key)?;
    write(directory, "ca.crt", &ca.pem())?;
    let issuer = Issuer::from_params(&params, &ca_key);

    let addresses = ["127.0.0.1".to_owned(), layout.address(), layout.node_address(), layout.kubernetes_service()];
    let names = [
        "localhost",
        "kubernetes",
        "kubernetes.default",
        "kubernetes.default.svc",
        "kubernetes.default.svc.cluster.local",
    ];
    let sans = addresses
        .iter()
        .map(|it| Ok(SanType::IpAddress(it.parse()?)))
        .chain(names.iter().map(|it| Ok(SanType::DnsName((*it).try_into()?))))
        .collect::<Result<Vec<_>>>()?;
    write_certificate(directory, "apiserver", "kube-apiserver", "", sans, &issuer)?;
    for node in layout.nodes() {
        let sans = vec![SanType::DnsName(node.name().try_into()?), SanType::IpAddress(node.address().parse()?)];
        let name = format!("system:node:{}", node.name());
        write_certificate(directory, &node.user(), &name, "system:nodes", sans, &issuer)?;
    }
    for (file, name, organization) in USERS {
        write_certificate(directory, file, name, organization, Vec::new(), &issuer)?;
    }
    // The API server is the only client that forwards users, so its certificate for this is its own authority.
    let (mut proxy, proxy_key) = (CertificateParams::default(), KeyPair::generate()?);
    proxy.distinguished_name.push(DnType::CommonName, "front-proxy");
    write(directory, "front-proxy.crt", &proxy.self_signed(&proxy_key)?.pem())?;
    write(directory, "front-proxy.key", &proxy_key.serialize_pem())?;
    // Key for tokens of service accounts. kube-apiserver needs the public key in a separate file.
    let tokens = KeyPair::generate()?;
    write(directory, "sa.key", &tokens.serialize_pem())?;
    write(directory, "sa.pub", &tokens.public_key_pem())
}

fn write_certificate(
    directory: &Path,
    file: &str,
    name: &str,
    organization: &str,
    sans: Vec<SanType>,
    issuer: &Issuer<'_, &KeyPair>,
) -> Result<()> {
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, name);
    if !organization.is_empty() {
        params.distinguished_name.push(DnType::OrganizationName, organization);
    }
    params.subject_alt_names = sans;
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature, KeyUsagePurpose::KeyEncipherment];
    let key = KeyPair::generate()?;
    write(directory, &format!("{file}.crt"), &params.signed_by(&key, issuer)?.pem())?;
    write(directory, &format!("{file}.key"), &key.serialize_pem())
}

fn write(directory: &Path, file: &str, text: &str) -> Result<()> {
    use std::{io::Write, os::unix::fs::OpenOptionsExt};
    let mut file =
        fs::OpenOptions::new().create(true).write(true).truncate(true).mode(0o600).open(directory.join(file))?;
    file.write_all(text.as_bytes())?;
    Ok(())
}

fn write_kubeconfig(layout: &Layout, user: &str) -> Result<()> {
    let pki = layout.path("pki");
    let pki = pki.display();
    let text = format!(
        "apiVersion: v1\nkind: Config\nclusters: [{{name: soak, cluster: {{server: \"{}\", certificate-authority: {pki}/ca.crt}}}}]\n\
         users: [{{name: {user}, user: {{client-certificate: {pki}/{user}.crt, client-key: {pki}/{user}.key}}}}]\n\
         contexts: [{{name: soak, context: {{cluster: soak, user: {user}}}}}]\ncurrent-context: soak\n",
        layout.server()
    );
    write(&layout.directory, &format!("{user}.kubeconfig"), &text)
}
