import{Z as a}from"./index-p3q1wq5A.js";const c=`${a}/standbys`,o="/backups/standbys",e=s=>({id:s.project_id,name:s.project_name}),t=60,r=15*t;export{o as a,t as m,e as p,c as s,r as u};
